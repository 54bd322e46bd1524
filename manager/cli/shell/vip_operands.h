// Lets every command take a VIP's name where it takes its address: NAME or NAME@TENANT, with ":PORT" where that applies.
#pragma once

#include "manager/cli/shell/command.h"

struct vip_operands {
	char operand[VIP_NAME_BYTES];
	char option[VIP_NAME_BYTES];
};

// Replaces a name in --vip, and in the operand that the command calls VIP, by its address, whose text goes into `room`. The name of a
// deleted VIP works while its pool remembers it. Without a name it asks nobody.
NODISCARD enum status vip_operands_resolve(const struct command *c, int n_words, struct options *o,
                                           struct vip_operands *room);
