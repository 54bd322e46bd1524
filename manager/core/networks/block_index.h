// The blocks of networks and the resting ones, by address. It is a part of state_index.h, and borrows the store's
// objects. All 0 is an empty index. A change or a lookup costs O(log n), and a search one lookup for each gap that is
// too small.
#pragma once

#include "common/model/objects/store.h"
#include "manager/core/index/addr_index.h"
#include "manager/core/index/object_index.h"

struct block_index {
	struct object_index networks; // struct network, by the last address of each of its blocks
	struct object_index taken; // struct ip_prefix, by its last address: those blocks, and the resting ones
	struct addr_index gaps; // under the key 0: the free addresses that directly follow a taken block
};

void block_index_fini(struct block_index *x);

// Adds (sign 1) or removes (sign -1) the blocks of a network or a resting block, and ignores objects of other kinds.
// Returns ERR_NO_MEMORY if out of memory.
NODISCARD int block_index_link(struct block_index *x, enum object_kind kind, const void *object, int sign);

// Returns the network whose block holds the DIP, or NULL if there is none.
const struct network *block_index_lookup(const struct block_index *x, const struct ip_addr *dip);

// Finds the lowest free block in networks.prefixes for the network's i-th subnet. It avoids the network's other blocks,
// which need not be in the index yet; a block without a length counts as none.
// Returns false if there is no room.
bool block_index_find_free(const struct block_index *x, const struct cluster_settings *settings,
                           const struct network *network, uint32_t i, struct ip_prefix *ret_block);
