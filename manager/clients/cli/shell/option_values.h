// The rules for repeated options and empty values, which hold for every command before it runs.
//
// A script passes an empty value when a variable is unset. The functions print their warnings and errors. They take the
// command's first operand, which may be NULL, because the rule for an empty value can depend on it.
#pragma once

#include "manager/clients/cli/shell/command.h"

// Refuses an empty value, unless the option's row allows it.
NODISCARD enum status option_values_check_empty(const struct command *c, const char *operand, const struct options *o);

// Joins the values of each repeated list with commas, and warns of other options that were given different values. The
// options then point into *ret_lists, which the caller frees with memory_free.
NODISCARD enum status option_values_merge(const struct command *c, const char *operand, struct options *o,
                                          char **ret_lists);

// Replaces "none" and "[]" by the empty list, in the options whose list may be cleared.
NODISCARD enum status option_values_clear_lists(struct cli *cli, const struct command *c, const char *operand,
                                                struct options *o);
