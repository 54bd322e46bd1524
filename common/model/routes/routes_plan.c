#include "common/model/routes/routes_plan.h"

#include <stdlib.h>

#include "common/base/memory.h"

// Of 128 bits.
static uint32_t bits_of(const struct ip_prefix *p)
{
	return ip_addr_is_v4(&p->addr) ? 96u + p->bits : p->bits;
}

static bool is_same_start(const struct ip_addr *a, const struct ip_addr *b, uint32_t bits)
{
	uint8_t rest = (uint8_t)(0xff00u >> bits % 8);
	return memcmp(a->bytes, b->bytes, bits / 8) == 0 &&
	       (bits % 8 == 0 || ((a->bytes[bits / 8] ^ b->bytes[bits / 8]) & rest) == 0);
}

bool route_prefix_covers(const struct ip_prefix *prefix, const struct ip_addr *addr)
{
	return ip_addr_is_v4(&prefix->addr) == ip_addr_is_v4(addr) && is_same_start(&prefix->addr, addr, bits_of(prefix));
}

static bool has_bits_behind(const struct ip_prefix *p)
{
	uint32_t bits = bits_of(p);
	for (uint32_t i = bits; i < 128; i++)
		if ((p->addr.bytes[i / 8] & 0x80u >> i % 8) != 0)
			return true;
	return false;
}

int route_prefixes_check(const struct route_prefixes *p, struct error *err)
{
	char text[IP_ADDR_TEXT_BYTES];
	char other[IP_ADDR_TEXT_BYTES];
	for (uint32_t i = 0; i < p->n; i++) {
		const struct ip_prefix *a = &p->items[i];
		ip_addr_format(&a->addr, text);
		if (a->bits == 0)
			return error_set(err, ERR_INVALID, "%s/0 would announce everything", text);
		if (has_bits_behind(a))
			return error_set(err, ERR_INVALID, "%s/%u has bits beyond its length", text, a->bits);
		for (uint32_t k = 0; k < i; k++) {
			const struct ip_prefix *b = &p->items[k];
			if (route_prefix_covers(a, &b->addr) || route_prefix_covers(b, &a->addr))
				return error_set(err, ERR_INVALID, "%s/%u and %s/%u overlap", ip_addr_format(&b->addr, other), b->bits,
				                 text, a->bits);
		}
	}
	return 0;
}

static const struct ip_prefix *find_cover(const struct ip_prefix *own, const struct route_prefixes *prefixes)
{
	for (uint32_t i = 0; i < prefixes->n; i++)
		if (prefixes->items[i].bits <= own->bits && route_prefix_covers(&prefixes->items[i], &own->addr))
			return &prefixes->items[i];
	return NULL;
}

// False: it has none.
static bool make_route(const struct routed_vip *v, const struct route_prefixes *prefixes, uint8_t protocol,
                       struct vip_route *ret_route)
{
	struct ip_prefix own = { .addr = v->vip, .bits = v->bits != 0 ? v->bits : ip_addr_is_v4(&v->vip) ? 32 : 128 };
	const struct ip_prefix *cover = find_cover(&own, prefixes);
	if (v->way == VIP_BLACKHOLED && cover == NULL)
		return false;
	switch (v->way) {
	case VIP_ROUTED:
		*ret_route = (struct vip_route){ .dst = cover != NULL ? *cover : own, .protocol = protocol };
		break;
	case VIP_DIVERTED: *ret_route = (struct vip_route){ .dst = own, .protocol = ROUTES_PROTOCOL_DIVERTED }; break;
	case VIP_BLACKHOLED: *ret_route = (struct vip_route){ .dst = own, .protocol = ROUTES_PROTOCOL_BLACKHOLE }; break;
	}
	return true;
}

static int compare(const struct ip_prefix *a, const struct ip_prefix *b)
{
	int order = ip_addr_compare(&a->addr, &b->addr);
	return order != 0 ? order : (int)a->bits - (int)b->bits;
}

int vip_route_compare_items(const void *a, const void *b)
{
	return compare(&((const struct vip_route *)a)->dst, &((const struct vip_route *)b)->dst);
}

int vip_routes_make(const struct routed_vip *vips, uint32_t n_vips, const struct route_prefixes *prefixes,
                    uint8_t protocol, struct vip_route **ret_routes, uint32_t *ret_n)
{
	struct vip_route *routes = memory_array(n_vips, sizeof *routes);
	uint32_t n_made = 0;
	uint32_t n = 0;
	if (routes == NULL)
		return ERR_NO_MEMORY;
	for (uint32_t i = 0; i < n_vips; i++)
		n_made += make_route(&vips[i], prefixes, protocol, &routes[n_made]);
	qsort(routes, n_made, sizeof *routes, vip_route_compare_items);
	for (uint32_t i = 0; i < n_made; i++)
		if (n == 0 || compare(&routes[n - 1].dst, &routes[i].dst) != 0)
			routes[n++] = routes[i];
	*ret_routes = routes;
	*ret_n = n;
	return 0;
}

int routes_plan_make(const struct vip_route *wanted, uint32_t n_wanted, const struct vip_route *present,
                     uint32_t n_present, struct routes_plan *ret_plan)
{
	struct routes_plan plan = { .add = memory_array(n_wanted, sizeof *plan.add),
		                        .remove = memory_array(n_present, sizeof *plan.remove) };
	if (plan.add == NULL || plan.remove == NULL) {
		routes_plan_fini(&plan);
		return ERR_NO_MEMORY;
	}
	uint32_t w = 0;
	uint32_t p = 0;
	while (w < n_wanted || p < n_present) {
		int order = w == n_wanted ? 1 : p == n_present ? -1 : compare(&wanted[w].dst, &present[p].dst);
		if (order == 0 && wanted[w].protocol == present[p].protocol) {
			w++;
			p++;
		} else if (order > 0) {
			plan.remove[plan.n_remove++] = present[p++];
		} else {
			plan.add[plan.n_add++] = wanted[w++];
			p += order == 0; // it is replaced
		}
	}
	*ret_plan = plan;
	return 0;
}

// prefixes->n: the route is a VIP's own.
static uint32_t find_prefix(const struct route_prefixes *prefixes, const struct vip_route *route)
{
	uint32_t i = 0;
	while (i < prefixes->n && compare(&prefixes->items[i], &route->dst) != 0)
		i++;
	return i;
}

void route_counts_add(struct route_counts *c, const struct route_prefixes *prefixes, const struct routed_vip *vips,
                      uint32_t n_vips, int by)
{
	for (uint32_t i = 0; i < n_vips; i++) {
		struct vip_route route = { 0 };
		c->n_announced += vips[i].way != VIP_BLACKHOLED ? (uint32_t)by : 0;
		if (!make_route(&vips[i], prefixes, 0, &route))
			continue;
		const uint32_t k = find_prefix(prefixes, &route);
		if (k < prefixes->n)
			c->n_of_prefix[k] += (uint32_t)by;
		if (k == prefixes->n || c->n_of_prefix[k] == (by > 0 ? 1u : 0u)) // a prefix counts with its first and last VIP
			c->n_routes += (uint32_t)by;
	}
}

int routes_plan_change(const struct routed_change *change, const struct route_prefixes *prefixes,
                       const struct route_counts *counts, struct routes_plan *ret_plan)
{
	struct vip_route *before = NULL;
	struct vip_route *after = NULL;
	uint32_t n_before = 0;
	uint32_t n_after = 0;
	uint32_t n_unshared = 0;
	int code = vip_routes_make(change->before, change->n_before, prefixes, 0, &before, &n_before);
	if (code == 0)
		code = vip_routes_make(change->after, change->n_after, prefixes, change->protocol, &after, &n_after);
	for (uint32_t i = 0; i < n_before; i++) {
		const uint32_t k = find_prefix(prefixes, &before[i]);
		if (k == prefixes->n || counts->n_of_prefix[k] == 0)
			before[n_unshared++] = (struct vip_route){ .dst = before[i].dst };
	}
	if (code == 0)
		code = routes_plan_make(after, n_after, before, n_unshared, ret_plan);
	memory_free(before);
	memory_free(after);
	return code;
}

void routes_plan_fini(struct routes_plan *plan)
{
	memory_free(plan->add);
	memory_free(plan->remove);
	*plan = (struct routes_plan){ 0 };
}
