// The texts of --help and the manual page, all from the table of commands.
#pragma once

#include "manager/clients/cli/shell/command.h"

// `groups` ends with NULL.
void help_print_overview(const struct command *const *groups); // one screen
void help_print_all(const struct command *const *groups);
void help_print_noun(const struct command *const *groups, const char *noun);
void help_print_command(const struct command *c);
void help_print_manual(const struct command *const *groups); // docs/man/anantactl.8
void help_print_markdown(const struct command *const *groups); // docs/reference/commands.md
