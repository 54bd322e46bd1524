// The little state of the host that shards tell each other. Threads: the worker of the loop, which has `shards`.
#pragma once

#include "hostagent/dpdk/loop.h"

// HOST_SHARD publishes the gateways' MAC addresses, and any other shard adopts them.
void host_state_share_gateways(struct loop *l);

// HOST_SHARD adds up the others' load, for its answers to muxes' probes.
void host_state_sum_load(struct loop *l);
