// A command uses every part of its command line, or says that it does not.
//
// Released versions accepted all of these command lines, so they get warnings. A new command refuses what it cannot use.
#pragma once

#include "manager/clients/cli/shell/options.h"

// Warns of options that the others make pointless, and of the parts of operands that the command drops.
void unused_input_warn(const struct command *c, const struct options *o, const char *const *operands);

// Warns of --managers and --tls if the command has not read them. Call it after the command has succeeded.
void unused_input_warn_of_connection(const struct options *o);
