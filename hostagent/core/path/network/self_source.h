// With `self_source: vip`, a server that gets its own connection sees the VIP as the client:
//
//   in the core   own:s --> own:8080        at the machine   VIP:s --> own:8080
//
// The loop swaps the address at the machine's port, so the flow is an ordinary one. To the filters the VIP is a remote
// client, whose replies they recognise by its record. A source that stays unchanged gets their hairpin address instead.
// Threads: the worker of the host's shard.
#pragma once

#include "hostagent/core/path/state/state.h"

static inline bool self_source_is_used(const struct agent *a, uint16_t port)
{
	return a->config != NULL && port == a->config->machine_port && a->config->vip_options.n > 0;
}

// Both take any frame. `n_bytes` need cover only the headers of a large one.
void self_source_to_machine(struct agent *a, uint8_t *frame, uint32_t n_bytes);
void self_source_from_machine(struct agent *a, uint8_t *frame, uint32_t n_bytes);
