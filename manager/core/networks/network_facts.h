// The parts of the state that the rules of networks read. state_index.h describes the indexes.
#pragma once

#include "common/model/objects/covered.h"
#include "manager/core/networks/block_index.h"

struct network_facts {
	const struct store *store;
	const struct block_index *blocks;
	const struct addr_index *networks;
	const struct addr_index *block_rests;
	const struct addr_index *network_vips;
	const struct addr_index *holders;
	const struct addr_index *attached;
	const struct addr_index *vms;
};
