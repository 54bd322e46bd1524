// The rules for repeated options and empty values, which hold for every command before it runs.
//
// A script passes an empty value when a variable is unset. Both functions print their warnings and errors.
#pragma once

#include "manager/cli/shell/command.h"

// Refuses an empty value, unless the command only reads or the value is known to mean "none". The command's name has
// n_words words. With `may_lift`, a value that option_values_would_lift finds only gets a warning.
NODISCARD enum status option_values_check_empty(const struct command *c, int n_words, const struct options *o,
                                                bool only_reads, bool may_lift);

// Is a value empty that lifted a restriction before 0.4.0?
bool option_values_would_lift(const struct command *c, int n_words, const struct options *o);

// Does the option take a list in this command? Its usage shows a comma then.
bool option_values_is_list(const struct command *c, option_set bit);

// Joins the values of each repeated list with commas, and warns of other options that were given different values.
// The options point into *ret_lists afterwards, which is for memory_free.
NODISCARD enum status option_values_merge(const struct command *c, struct options *o, char **ret_lists);

// Replaces "none" and "[]" by the empty list, in the options whose list may be cleared.
NODISCARD enum status option_values_clear_lists(struct cli *cli, const struct command *c, int n_words,
                                                struct options *o);
