#include "common/bpf/loader/link_choice.h"

#include <linux/rtnetlink.h>
#include <string.h>

const char *link_choice_find_on_link(const struct machine_subnet *all, uint32_t n, const char *uplink,
                                     const struct ip_addr *vip)
{
	const uint32_t host_bits = ip_addr_is_v4(vip) ? 32 : 128;
	const struct machine_subnet *best = nullptr;
	for (uint32_t i = 0; i < n; i++) {
		if (all[i].own.bits == host_bits || !ip_prefix_contains(&all[i].own, vip))
			continue;
		if (strcmp(all[i].link, uplink) == 0)
			return uplink;
		if (best == nullptr || all[i].own.bits > best->own.bits)
			best = &all[i];
	}
	return best != nullptr ? best->link : nullptr;
}

static bool is_candidate(const struct netlink_route *route, const uint32_t *indexes, uint32_t n_indexes)
{
	if (route->has_gateway && ip_addr_is_v4(&route->gateway) != ip_addr_is_v4(&route->dst.addr))
		return false;
	for (uint32_t i = 0; i < n_indexes; i++)
		if (indexes[i] == route->link_index)
			return true;
	return false;
}

static bool precedes(const struct netlink_route *a, const struct netlink_route *b)
{
	if ((a->table == RT_TABLE_MAIN) != (b->table == RT_TABLE_MAIN))
		return a->table == RT_TABLE_MAIN;
	if (a->metric != b->metric)
		return a->metric < b->metric;
	return a < b;
}

bool link_choice_takes_route(const struct route_facts *f, const struct netlink_route *route, const uint32_t *indexes,
                             uint32_t n_indexes)
{
	if (!is_candidate(route, indexes, n_indexes))
		return false;
	for (const struct netlink_route *r = f->routes; r < f->routes + f->n_routes; r++)
		if (ip_prefix_compare(&r->dst, &route->dst) == 0 && precedes(r, route) && is_candidate(r, indexes, n_indexes))
			return false;
	return true;
}
