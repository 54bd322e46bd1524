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
	const struct addr_index *idle_blocks;
	const struct addr_index *former_dips;
	const struct addr_index *groups;
	const struct addr_index *former_vms;
};

// Returns the index key of an idle block. The keys sort idle blocks by age from both ends: the oldest IPv4 block comes
// first, and the oldest IPv6 block last.
static inline uint64_t idle_block_key(const struct block_rest *rest)
{
	return ip_addr_is_v4(&rest->block.addr) ? rest->version : ~rest->version;
}
