// The state behind network_cache.h, which each client embeds. All 0 is empty.
#pragma once

#include "common/base/memory.h"
#include "common/model/networks/network_map.h"
#include "common/model/objects/store.h"
#include "manager/core/state/addr_list.h"

struct network_cache {
	struct store known; // the networks, and the settings
	struct network_map map;
	struct ip_addr *name_ids; // of all known networks, sorted; one occurs twice if two networks have the name
	uint32_t n_queries;
	uint64_t fetched_ms;
	uint64_t hidden_from; // the blocks that were granted in this version or later match no DIP; 0: all match
	bool has_all;
	bool has_failed; // so further output does not wait for the managers
	struct addr_list asked; // the addresses, and the ids of the names, that need no further query; a set
};

static inline void network_cache_fini(struct network_cache *cache)
{
	network_map_fini(&cache->map);
	store_fini(&cache->known);
	addr_list_fini(&cache->asked);
	memory_free(cache->name_ids);
	*cache = (struct network_cache){};
}

// Makes the cache ask again for missing networks. Call it after a change, since such a network may exist now.
static inline void network_cache_note_change(struct network_cache *cache)
{
	cache->has_all = false;
	cache->n_queries = 0;
	cache->asked.n = 0;
}
