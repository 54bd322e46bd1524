#include "common/bpf/loader/route_choice.h"

#include <linux/rtnetlink.h>
#include <string.h>

#include "common/packet/martian.h"

// Returns the prefix's length out of 128, with IPv4 mapped into IPv6.
static uint32_t bits_of(const struct ip_prefix *prefix)
{
	return ip_addr_is_v4(&prefix->addr) ? 96u + prefix->bits : prefix->bits;
}

bool route_choice_is_relevant(const struct netlink_route *route, uint32_t uplink)
{
	if (ip6_is_link_local(route->dst.addr.bytes))
		return false;
	return bits_of(&route->dst) < 128 || route->has_gateway || route->link_index == uplink;
}

const struct route_link *route_choice_find_link(const struct route_facts *f, uint32_t index)
{
	for (uint32_t i = 0; i < f->n_links; i++)
		if (f->links[i].index == index)
			return &f->links[i];
	return nullptr;
}

bool route_choice_is_plain(const struct route_facts *f, const struct ip_prefix *prefix)
{
	bool is_in_main = false;
	for (const struct netlink_route *r = f->routes; r < f->routes + f->n_routes; r++) {
		if (ip_prefix_compare(&r->dst, prefix) != 0)
			continue;
		if (r->link_index != f->uplink)
			return false;
		is_in_main |= r->table == RT_TABLE_MAIN;
	}
	return is_in_main;
}

bool route_choice_ignores_source(const struct route_facts *f)
{
	for (const struct netlink_route *r = f->routes; r < f->routes + f->n_routes; r++)
		if (r->link_index == f->uplink && (r->table != RT_TABLE_MAIN || r->src.bits != 0))
			return false;
	return true;
}

bool route_choice_has_multipath(const struct route_facts *f)
{
	for (const struct netlink_route *r = f->routes; r < f->routes + f->n_routes; r++) {
		if (r->link_index == 0) // a nexthop object hides them
			return true;
		for (const struct netlink_route *other = f->routes; r->link_index == f->uplink && other < r; other++)
			if (other->link_index == f->uplink && ip_prefix_compare(&r->dst, &other->dst) == 0)
				return true;
	}
	return false;
}

bool route_choice_sample(const struct route_facts *f, const struct ip_prefix *prefix, uint32_t i,
                         struct ip_addr *ret_addr)
{
	static const uint8_t host_bytes[ROUTE_SAMPLES] = { 0x25, 0x3a, 0x59, 0x96 }; // no reserved range begins so
	struct ip_addr addr = prefix->addr;
	for (uint32_t bit = bits_of(prefix); bit < 128; bit++)
		addr.bytes[bit / 8] |= (uint8_t)(host_bytes[i] & 0x80u >> bit % 8);
	for (const struct netlink_route *r = f->routes; r < f->routes + f->n_routes; r++)
		if (r->dst.bits > prefix->bits && ip_prefix_contains(&r->dst, &addr))
			return false;
	*ret_addr = addr;
	return true;
}

// The main table comes first, because the kernel finds its routes without our help.
static bool is_better(const struct netlink_route *a, const struct netlink_route *b)
{
	if ((a->table == RT_TABLE_MAIN) != (b->table == RT_TABLE_MAIN))
		return a->table == RT_TABLE_MAIN;
	return a->dst.bits > b->dst.bits;
}

// Returns the best route by the uplink that covers the prefix, whatever its metric and table.
static const struct netlink_route *find_uplink_route(const struct route_facts *f, const struct ip_prefix *prefix)
{
	const struct netlink_route *best = nullptr;
	for (const struct netlink_route *r = f->routes; r < f->routes + f->n_routes; r++)
		if (r->link_index == f->uplink && r->dst.bits <= prefix->bits && ip_prefix_contains(&r->dst, &prefix->addr) &&
		    (best == nullptr || is_better(r, best)))
			best = r;
	return best;
}

static void set_exit(struct shared_route *choice, const struct netlink_route *route)
{
	choice->exit = route->link_index;
	choice->has_gateway = route->has_gateway;
	memcpy(&choice->gateway, route->gateway.bytes, sizeof choice->gateway);
}

struct shared_route route_choice_make(const struct route_facts *f, const struct ip_prefix *prefix,
                                      const struct netlink_route *reply)
{
	const bool is_ip4 = ip_addr_is_v4(&prefix->addr);
	const struct route_link *other = route_choice_find_link(f, reply->link_index);
	const struct netlink_route *by_uplink = find_uplink_route(f, prefix);
	struct shared_route choice = { .is_dead_end = other == nullptr && reply->link_index != f->uplink };
	if (other != nullptr && (is_ip4 ? f->has_strict_rp_filter : f->has_strict_rp_filter6)) {
		choice.arrival = other->index;
		memcpy(choice.arrival_mac, other->mac, sizeof choice.arrival_mac);
	}
	// A VIP's packets leave by the uplink if they can, since routers expect them there. An IPv6 lookup takes the
	// interface only as a hint, so it would find the other link's gateway.
	if (by_uplink == nullptr && other != nullptr)
		set_exit(&choice, reply);
	else if (by_uplink != nullptr && (by_uplink->table != RT_TABLE_MAIN || (!is_ip4 && other != nullptr)))
		set_exit(&choice, by_uplink);
	return choice;
}
