// Asks the operator before a command changes this machine.
#pragma once

#include "manager/clients/cli/shell/command.h"

// Returns true if both standard input and standard error are terminals.
bool consent_can_ask(void);

// Asks the operator to confirm a step, and returns STATUS_DONE for --yes or for a yes on the terminal. A final step
// needs one of the two, and its default answer is no. Any other step goes ahead in a script. `command` begins the error
// messages.
enum status consent_ask(const struct options *o, const char *command, bool is_final);
