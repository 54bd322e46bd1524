// With `self_source: vip`, a server that gets its own connection sees the VIP as the client:
//
//   in the core   own:s --> own:8080        at the machine   VIP:s --> own:8080
//
// The loop swaps the address at the machine's port, so the flow is an ordinary one. To the filters the VIP is a remote
// client, whose replies they recognise by its record. A source that stays unchanged gets their hairpin address instead.
// Threads: the worker of the host's shard.
#pragma once

#include "hostagent/core/path/state/state.h"

// Returns true if the frames at this port may need the swap: it is the machine's port, and some VIP has options.
static inline bool self_source_is_used(const struct agent *a, uint16_t port)
{
	return a->config != nullptr && port == a->config->machine_port && a->config->vip_options.n > 0;
}

// Replaces the source with the VIP in a frame of the machine's connection to itself. It takes any frame for the
// machine. `n_bytes` need cover only the headers of a large one.
void self_source_to_machine(struct agent *a, uint8_t *frame, uint32_t n_bytes);
// Replaces the VIP with the machine's own address as the destination of a reply to itself. It takes any frame from the
// machine. `n_bytes` need cover only the headers of a large one.
void self_source_from_machine(struct agent *a, uint8_t *frame, uint32_t n_bytes);
