// Lets every command take a name where it takes an address: ADDRESS%NETWORK for a member's DIP, and NAME, NAME@TENANT
// or TENANT/NAME for a VIP, with ":PORT" where that applies.
#pragma once

#include "manager/cli/shell/command.h"

// Replaces the names in the command's operands and options by addresses, as far as their types allow names. The name of
// a deleted VIP works while its pool remembers it. Without a name it asks nobody. The new texts are strings in `room`,
// which is an array.
NODISCARD enum status named_addresses_resolve(struct cli *cli, const char **operands, json_t *room);
