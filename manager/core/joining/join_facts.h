// The parts of the cluster's state against which a join is evaluated.
#pragma once

#include "common/model/objects/store.h"
#include "manager/core/index/addr_index.h"
#include "manager/core/index/object_index.h"

struct join_facts {
	const struct store *store;
	const struct object_index *muxes; // by address
	const struct object_index *hosts;
	uint64_t last_manager;
	uint64_t now_ms;
	const struct addr_index *holders; // VIPs by DIP
	const struct addr_index *attached; // DIPs by host
};
