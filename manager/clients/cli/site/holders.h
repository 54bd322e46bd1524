// The programs whose certificates the leader renews: muxes, agents, gateways and the controllers of Kubernetes. A
// replacement of the issuer waits for each of them.
#pragma once

#include "manager/clients/cli/shell/command.h"

struct holder {
	struct identity who;
	bool is_unreachable; // the managers cannot renew it, so nobody waits for it
	bool is_done;
};

struct holders {
	uint32_t n;
	uint32_t capacity;
	struct holder *items; // sorted
};

// Lists the programs whose certificates the leader renews. It omits revoked identities, and those of the machine
// `except`, which may be "". It replaces cli->state.
NODISCARD enum status holders_find(struct cli *cli, const char *except, struct holders *h);
void holders_fini(struct holders *h);

// Waits until all holders have this generation of the list of issuers, or until none has advanced for `timeout_ms`. It
// marks the remaining holders as unreachable, and counts them in *ret_n_left.
NODISCARD enum status holders_wait(struct cli *cli, struct holders *h, uint64_t generation, uint32_t timeout_ms,
                                   uint32_t *ret_n_left);

// Returns the identities of the unreachable holders as a JSON array.
json_t *holders_list_unreachable(const struct holders *h);
