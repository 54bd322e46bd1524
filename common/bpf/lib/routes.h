// The copy of the machine's routes (common/bpf/loader/route_choice.h). It is empty while they all use the uplink.
#pragma once

#include "common/bpf/lib/links.h"

enum { FAMILY_IP4 = 2, FAMILY_IP6 = 10 }; // AF_INET and AF_INET6, which only the C library's headers define

struct {
	__uint(type, BPF_MAP_TYPE_LPM_TRIE);
	__uint(map_flags, BPF_F_NO_PREALLOC);
	__uint(max_entries, 2 * SHARED_ROUTES_MAX); // an update adds before it removes
	__type(key, struct shared_prefix);
	__type(value, struct shared_route);
} routes SEC(".maps");

struct {
	__uint(type, BPF_MAP_TYPE_ARRAY);
	__uint(max_entries, 1);
	__type(key, __u32);
	__type(value, __u32); // route_choice_ignores_source
} ignores_source SEC(".maps");

// Returns true if a packet that leaves by the uplink keeps its next hop when its source changes.
static __always_inline bool routes_ignore_source(void)
{
	const __u32 *is_true = bpf_map_lookup_elem(&ignores_source, &(__u32){ 0 });
	return is_true != nullptr && *is_true;
}

static __always_inline const struct shared_route *routes_lookup(const struct shared_addr *remote)
{
	if (!is_filled(SHARED_ROUTES))
		return nullptr;
	const struct shared_prefix key = { 128, *remote };
	return bpf_map_lookup_elem(&routes, &key);
}

// Returns the route by which a VIP's packet leaves on a link where that VIP is announced, if the machine has a route
// there. Returns NULL if the usual routes apply.
static __always_inline const struct shared_route *routes_lookup_for_vip(const struct packet *p)
{
	const struct shared_placement *placement = find_placement(&p->src);
	if (placement == nullptr || placement->links <= SHARED_UPLINK_BIT)
		return nullptr;
	return find_link_route(placement->links, &p->dst);
}

static __always_inline int to_neighbor(__u32 link_index, const struct shared_addr *neighbor, bool is_ip6)
{
	struct bpf_redir_neigh hop = { .nh_family = is_ip6 ? FAMILY_IP6 : FAMILY_IP4 };
	if (is_ip6)
		__builtin_memcpy(hop.ipv6_nh, neighbor, sizeof hop.ipv6_nh);
	else
		hop.ipv4_nh = neighbor->words[3];
	return (int)bpf_redirect_neigh(link_index, &hop, sizeof hop, 0);
}
