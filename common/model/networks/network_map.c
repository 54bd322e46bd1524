#include "common/model/networks/network_map.h"

#include <stdlib.h>

#include "common/base/memory.h"
#include "common/base/sorted.h"

void network_map_fini(struct network_map *map)
{
	memory_free(map->items);
	*map = (struct network_map){};
}

// Makes room for the network's blocks behind the last item.
static bool make_room(struct network_map *map, const struct network *network)
{
	for (uint32_t i = 0; i < network->n_blocks; i++) {
		struct network_block *items = memory_grow(map->items, map->n + i, &map->capacity, sizeof *items);
		if (items == nullptr)
			return false;
		map->items = items;
	}
	return true;
}

int network_map_fill(struct network_map *map, const struct paged_array *networks)
{
	map->n = 0;
	for (uint32_t i = 0; i < networks->n; i++) {
		const struct network *network = paged_array_at(networks, i);
		if (!make_room(map, network)) {
			network_map_fini(map);
			return ERR_NO_MEMORY;
		}
		for (uint32_t k = 0; k < network->n_blocks; k++)
			map->items[map->n++] = (struct network_block){ network->blocks[k], network };
	}
	if (map->n > 0)
		qsort(map->items, map->n, sizeof *map->items, ip_addr_compare_items);
	return 0;
}

static uint32_t find_place(const struct network_map *map, const struct ip_addr *addr, bool *ret_found)
{
	return sorted_find(addr, map->items, map->n, sizeof *map->items, ip_addr_compare_items, ret_found);
}

int network_map_add(struct network_map *map, const struct network *network)
{
	if (!make_room(map, network))
		return ERR_NO_MEMORY;
	for (uint32_t k = 0; k < network->n_blocks; k++) {
		bool found;
		const uint32_t i = find_place(map, &network->blocks[k].addr, &found);
		memmove(&map->items[i + 1], &map->items[i], (map->n++ - i) * sizeof *map->items);
		map->items[i] = (struct network_block){ network->blocks[k], network };
	}
	return 0;
}

void network_map_remove(struct network_map *map, const struct network *network)
{
	for (uint32_t k = 0; k < network->n_blocks; k++) {
		bool found;
		uint32_t i = find_place(map, &network->blocks[k].addr, &found);
		// While a network is being replaced, its old and its new version are both in the map.
		if (found && map->items[i].network != network)
			i++;
		if (i < map->n && map->items[i].network == network)
			memmove(&map->items[i], &map->items[i + 1], (--map->n - i) * sizeof *map->items);
	}
}

const struct network *network_map_lookup(const struct network_map *map, const struct ip_addr *dip)
{
	bool found;
	const uint32_t i = find_place(map, dip, &found);
	if (found)
		return map->items[i].network;
	if (i > 0 && ip_prefix_contains(&map->items[i - 1].block, dip))
		return map->items[i - 1].network;
	return nullptr;
}
