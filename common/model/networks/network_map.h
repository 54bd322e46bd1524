// Finds the network that a DIP belongs to. There is no table of members: the blocks, sorted by address, are enough.
// The map does not own its networks, so remove a network before it is freed. All 0 is an empty map.
#pragma once

#include "common/base/paged_array.h"
#include "common/model/networks/network.h"

struct network_block {
	struct ip_prefix block;
	const struct network *network;
};

struct network_map {
	uint32_t n;
	uint32_t capacity;
	struct network_block *items; // sorted by address; the managers never give out blocks that overlap
};

// Frees the map's memory, and leaves an empty map.
void network_map_fini(struct network_map *map);

// Replaces the map's contents with the blocks of these networks, as a store has them. After ERR_NO_MEMORY the map is
// empty.
NODISCARD int network_map_fill(struct network_map *map, const struct paged_array *networks);

// Adds the network's blocks to the map. After ERR_NO_MEMORY the map is unchanged.
NODISCARD int network_map_add(struct network_map *map, const struct network *network);
void network_map_remove(struct network_map *map, const struct network *network);

// Returns the network whose block holds the DIP, or NULL.
const struct network *network_map_lookup(const struct network_map *map, const struct ip_addr *dip);
