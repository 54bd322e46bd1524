// Which shard takes a frame from the uplink? The one that serves its outer destination, and HOST_SHARD for all else.
//
// This reads only the first header and the ports, and checks nothing: ingress does that on the chosen shard. It keeps no state, so all packets of a
// flow take one way. Where the first header does not tell enough, the stages hand the packet over.
// Threads: any worker, with its own agent. Fuzz target: tests/fuzz/hostagent/fuzz_agent_inbound.c.
#pragma once

#include "hostagent/core/path/state/state.h"

// Returns the shard that takes this frame from the uplink. `len` is the number of bytes that can be read.
uint32_t steering_find_shard(const struct agent *a, const uint8_t *frame, uint32_t len);
