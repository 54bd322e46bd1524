// The interfaces on which pools are announced (common/bpf/loader/pool_links.h). Without such a pool, the maps are
// empty.
#pragma once

#include "common/bpf/lib/summary.h"

struct {
	__uint(type, BPF_MAP_TYPE_HASH);
	__uint(map_flags, BPF_F_NO_PREALLOC);
	__uint(max_entries, 2 * SHARED_LINKS_MAX); // an update adds before it removes
	__type(key, __u32); // the interface's index
	__type(value, struct shared_link);
} pool_links SEC(".maps");

struct { // a trie needs no memory while it is empty
	__uint(type, BPF_MAP_TYPE_LPM_TRIE);
	__uint(map_flags, BPF_F_NO_PREALLOC);
	__uint(max_entries, 2 * LIMIT_VIPS);
	__type(key, struct shared_prefix);
	__type(value, struct shared_placement);
} placements SEC(".maps");

struct { // `routes` is never empty while this has entries, so one check skips both
	__uint(type, BPF_MAP_TYPE_LPM_TRIE);
	__uint(map_flags, BPF_F_NO_PREALLOC);
	__uint(max_entries, 2 * SHARED_LINK_ROUTES_MAX + 1);
	__type(key, struct shared_link_prefix);
	__type(value, struct shared_route); // with `arrival` for an address of the machine, and otherwise with `exit`
} link_routes SEC(".maps");

static __always_inline const struct shared_link *find_link(__u32 index)
{
	return bpf_map_lookup_elem(&pool_links, &index);
}

// Returns where a VIP is announced, or NULL if it has no placement.
static __always_inline const struct shared_placement *find_placement(const struct shared_addr *vip)
{
	const struct shared_prefix key = { 128, *vip };
	return bpf_map_lookup_elem(&placements, &key);
}

// Returns the route to `to` for the VIPs with this set of links, or NULL if there is none.
static __always_inline const struct shared_route *find_link_route(__u32 links, const struct shared_addr *to)
{
	const struct shared_link_prefix key = { SHARED_LINKS_MAX + 128, links, *to };
	return bpf_map_lookup_elem(&link_routes, &key);
}

// Returns true if the machine has this address on one of the pools' links.
static __always_inline bool is_link_address(const struct shared_addr *addr)
{
	return is_filled(SHARED_ROUTES) && find_link_route(0, addr) != nullptr;
}
