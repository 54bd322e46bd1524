// The little state of the host that shards share. Threads: the worker of the loop, which has `shards`.
#pragma once

#include "hostagent/dpdk/loop.h"

// Publishes the gateways' MAC addresses on HOST_SHARD, and adopts them on any other shard.
void host_state_share_gateways(struct loop *l);

// Adds up the inbound packets of the other shards. HOST_SHARD calls it, for its answers to the muxes' probes.
void host_state_sum_load(struct loop *l);
