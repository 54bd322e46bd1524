// What the workers of an agent share, if it has several (docs/adr/023-shards.md). Only `gateways` changes once they run.
#pragma once

#include "common/packet/neighbor.h"
#include "hostagent/core/config/placement.h"
#include "hostagent/dpdk/shards/inbox.h"

struct loop;

struct shards {
	uint32_t n;
	uint32_t n_queues; // the first so many shards have a queue of the uplink
	struct loop *loops[AGENT_WORKERS_MAX];
	struct inbox *inboxes[AGENT_WORKERS_MAX];
	_Atomic uint64_t gateways[2][NEIGHBOR_MAX]; // by is_ip6: the MAC addresses that HOST_SHARD has chosen; 0: none
};
