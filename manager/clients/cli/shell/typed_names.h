// Lets every command take every spelling of a VIP, VM, server, group or network. A row's type says which of them a
// value may be, and manager/clients/api/names finds the object. docs/reference/anantactl.md lists the spellings.
#pragma once

#include "manager/clients/cli/shell/network_names.h"

// Rewrites the command's operands and options, so that the command sees one spelling of each: the address of a VIP or
// VM, and NAME@TENANT of a group or network. A VM's name may add the options that it stands for, such as --network.
// Without a name it asks nobody. The new texts are strings in `room`, which is an array.
NODISCARD enum status typed_names_resolve(struct cli *cli, struct options *o, const char **operands, json_t *room);

// Puts the name of a VM that has both families back into an operation's arguments, so that it covers both addresses.
void typed_names_restore(json_t *args);

// Parses the value of --network, and looks up the network's tenant if none is given. A command calls it after it has
// checked its other options, since their faults have another exit code.
NODISCARD enum status typed_names_find_network(struct cli *cli, const char *text, struct network_name *ret_name);
