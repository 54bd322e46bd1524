// A message may advise an option that the running command lacks, since the managers do not know the command. These
// functions find the commands that have it.
#pragma once

#include "common/base/error.h"
#include "manager/clients/cli/shell/command_row.h"

// Writes the commands that have this option, as in "`vip apply`, `vip set`", and returns their number. `noun` may be
// NULL for the commands of all nouns.
uint32_t option_places_list(const struct command *const *tables, const char *option, const char *noun,
                            char buf[ERROR_TEXT_BYTES]);

void option_places_begin(const struct command *const *tables, const struct command *running);

// Returns a sentence to append to the advice, or "" if the running command has the option, or if `option` is "".
const char *option_places_explain(const char *option);
