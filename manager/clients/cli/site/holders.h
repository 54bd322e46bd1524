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

// Omits revoked identities, and those of the machine `except`, which may be "". Replaces cli->state.
NODISCARD enum status holders_find(struct cli *cli, const char *except, struct holders *h);
void holders_fini(struct holders *h);

// Waits until all have this generation of the list of issuers, or until none has advanced for `timeout_ms`. Those that
// are left are unreachable from then on, and *ret_n_left counts them.
NODISCARD enum status holders_wait(struct cli *cli, struct holders *h, uint64_t generation, uint32_t timeout_ms,
                                   uint32_t *ret_n_left);

// The identities of the unreachable ones, as a JSON array.
json_t *holders_list_unreachable(const struct holders *h);
