#include "hostagent/core/config/route_table.h"

#include <stdlib.h>

#include "common/base/memory.h"

static unsigned __int128 number_of(const uint8_t *addr, bool is_ip6)
{
	if (!is_ip6)
		return (unsigned __int128)be32_to(load32(addr)) << 96;
	return (unsigned __int128)__builtin_bswap64(load64(addr)) << 64 | __builtin_bswap64(load64(addr + 8));
}

// A route stands before those inside it.
static int compare_routes(const void *a, const void *b)
{
	const struct agent_route *x = a;
	const struct agent_route *y = b;
	if (x->first != y->first)
		return x->first < y->first ? -1 : 1;
	return (x->last < y->last) - (x->last > y->last);
}

// `nearest` is the last route that begins at the address or before it.
static const struct agent_route *find_enclosing(const struct agent_route *nearest, unsigned __int128 addr)
{
	while (nearest != nullptr && nearest->last < addr)
		nearest = nearest->parent;
	return nearest;
}

static uint32_t add_family(struct agent_route *routes, const struct network *network, bool is_ip6)
{
	const uint32_t off = is_ip6 ? 0 : 12;
	uint32_t n = 0;
	for (uint32_t i = 0; i < network->n_routes; i++) {
		const struct ip_prefix *prefix = &network->routes[i].destination.prefix;
		struct ip_addr via;
		if (ip_addr_is_v4(&prefix->addr) == is_ip6 || !network_to_dip(network, &network->routes[i].via, &via))
			continue;
		struct agent_route *r = &routes[n++];
		r->first = number_of(prefix->addr.bytes + off, is_ip6);
		r->last = r->first | (prefix->bits < 128 ? ~(unsigned __int128)0 >> prefix->bits : 0);
		r->is_default = prefix->bits == 0;
		r->is_wide = prefix->bits <= 1 || network_route_is_wide(network, &network->routes[i]);
		memcpy(r->via, via.bytes + off, sizeof via.bytes - off);
	}
	qsort(routes, n, sizeof *routes, compare_routes);
	for (uint32_t i = 1; i < n; i++)
		routes[i].parent = find_enclosing(&routes[i - 1], routes[i].first);
	return n;
}

struct route_table *route_table_create(const struct network *network)
{
	struct route_table *t = memory_array(1, sizeof *t + network->n_routes * sizeof *t->routes);
	if (t == nullptr)
		return nullptr;
	t->begin[1] = add_family(t->routes, network, false);
	t->begin[2] = t->begin[1] + add_family(t->routes + t->begin[1], network, true);
	return t;
}

void route_table_destroy(struct route_table *t)
{
	memory_free(t);
}

const struct agent_route *route_table_lookup(const struct route_table *t, const uint8_t *addr, bool is_ip6)
{
	const unsigned __int128 number = number_of(addr, is_ip6);
	const struct agent_route *nearest = nullptr;
	for (uint32_t low = t->begin[is_ip6], high = t->begin[is_ip6 + 1]; low < high;) {
		const uint32_t middle = (low + high) / 2;
		if (t->routes[middle].first <= number) {
			nearest = &t->routes[middle];
			low = middle + 1;
		} else {
			high = middle;
		}
	}
	return find_enclosing(nearest, number);
}
