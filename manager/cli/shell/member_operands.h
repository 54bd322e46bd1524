// Lets every command take ADDRESS%NETWORK in the place of a DIP or a VIP.
#pragma once

#include "manager/cli/shell/command.h"

// The texts that have replaced operands and options. All 0 is empty.
struct member_operands {
	uint32_t n;
	char *texts[OPTION_BITS + 2];
};

// Replaces each ADDRESS%NETWORK among the command's addresses by the DIP. The command's name has n_words words.
NODISCARD enum status member_operands_resolve(struct cli *cli, const struct command *c, int n_words, struct options *o,
                                              struct member_operands *room);
void member_operands_fini(struct member_operands *room);
