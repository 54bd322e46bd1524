// Packets of unknown flows, while the flows of a VM that has moved here are still to come (enum move_wait).
#pragma once

#include "hostagent/core/path/verdict.h"

// Drops the packet if the DIP's wait is at least this strict. The sender repeats it, and it then finds its flow.
static inline bool move_wait_drops(struct agent *a, struct agent_packet *p, struct addr_ref dip, enum move_wait wait)
{
	if (__builtin_expect(a->config->n_moves == 0, 1))
		return false;
	const struct agent_move *m = agent_config_lookup_move(a->config, dip);
	if (m == NULL || m->wait < wait)
		return false;
	verdict_drop(a, p, DROP_MOVE_PENDING);
	return true;
}
