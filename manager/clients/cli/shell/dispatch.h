// The table of all commands, and the way from the words of a command line to one of them.
#pragma once

#include "manager/clients/cli/shell/command.h"

// The commands of all files; NULL ends it.
extern const struct command *const dispatch_table[];

// Also by an alias: `vips`, `vip ls`. `verb` may be NULL. *ret_n_words: how many of the two words it took. NULL: there is none.
const struct command *dispatch_find(const char *noun, const char *verb, int *ret_n_words);

// Runs what the options ask for.
enum status dispatch_run(const struct options *options);
