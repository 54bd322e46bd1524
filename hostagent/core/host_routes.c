#include "hostagent/core/host_routes.h"

#include <stdlib.h>

#include "common/base/memory.h"

static int compare_addresses(const void *a, const void *b)
{
	const struct vip_route x = { .dst = ((const struct host_address *)a)->dst };
	const struct vip_route y = { .dst = ((const struct host_address *)b)->dst };
	return vip_route_compare_items(&x, &y);
}

static bool covers(const struct ip_prefix *prefix, const struct ip_prefix *dst)
{
	return prefix->bits <= dst->bits && route_prefix_covers(prefix, &dst->addr);
}

static bool is_used(const struct host_routes *h, const struct ip_prefix *prefix)
{
	for (uint32_t i = 0; i < h->n; i++)
		if (h->addresses[i].is_forwarded && covers(prefix, &h->addresses[i].dst))
			return true;
	return false;
}

static bool is_at_home(const struct host_routes *h, const struct ip_prefix *dst)
{
	for (uint32_t i = 0; i < h->prefixes->n; i++)
		if (covers(&h->prefixes->items[i], dst))
			return true;
	return false;
}

static uint8_t first_rank(const struct host_routes *h, const struct host_address *a)
{
	if (!h->is_updated || h->restart_s == 0)
		return RANK_SETTLED;
	if (!a->is_taken_over)
		return RANK_NEW;
	return is_at_home(h, &a->dst) ? RANK_RETURNED : RANK_TAKEN_OVER;
}

static void update_rank(const struct host_routes *h, struct host_address *a, struct mono_time now)
{
	const struct host_address *old = h->n > 0 ? bsearch(a, h->addresses, h->n, sizeof *a, compare_addresses) : nullptr;
	if (old == nullptr || old->lingers) {
		a->rank = first_rank(h, a);
		a->rises_at = mono_add_us(now, h->restart_s * UINT64_C(1000000));
	} else if (old->rank == RANK_SETTLED || mono_is_before(now, old->rises_at)) {
		a->rank = old->rank;
		a->rises_at = old->rises_at;
	} else {
		a->rank = (uint8_t)(old->rank + 1);
		a->rises_at = mono_add_us(now, RANK_STEP_US);
	}
}

// Keeps the routes of VMs that have just left in a live move. Returns the new length of the sorted list `addresses`.
static uint32_t add_lingering(const struct host_routes *h, struct host_address *addresses, uint32_t n,
                              struct mono_time now)
{
	uint32_t n_all = n;
	for (uint32_t i = 0; i < h->n; i++) {
		struct host_address old = h->addresses[i];
		if (!old.is_moving || !old.is_forwarded)
			continue;
		if (!old.lingers)
			old.lingers_until = mono_add_us(now, ROUTE_LINGER_US);
		old.lingers = true;
		old.rank = RANK_UNCONFIRMED;
		struct host_address *listed = bsearch(&old, addresses, n, sizeof old, compare_addresses);
		if (!mono_is_before(now, old.lingers_until) || (listed != nullptr && listed->is_forwarded))
			continue;
		if (listed == nullptr)
			listed = &addresses[n_all++];
		*listed = old;
	}
	qsort(addresses, n_all, sizeof *addresses, compare_addresses);
	return n_all;
}

void host_routes_resume(struct host_routes *h, struct host_address *addresses, uint32_t n)
{
	qsort(addresses, n, sizeof *addresses, compare_addresses);
	h->addresses = addresses;
	h->n = n;
}

void host_routes_update(struct host_routes *h, struct host_address *addresses, uint32_t n, struct mono_time now)
{
	qsort(addresses, n, sizeof *addresses, compare_addresses);
	for (uint32_t i = 0; i < n; i++)
		update_rank(h, &addresses[i], now);
	n = add_lingering(h, addresses, n, now);
	memory_free(h->addresses);
	h->addresses = addresses;
	h->n = n;
	h->is_updated = true;
}

static uint8_t protocol_of(const struct host_routes *h, const struct host_address *a, bool is_confirmed)
{
	if (h->restart_s == 0)
		return ROUTES_PROTOCOL_SERVING;
	if (a->rank == RANK_SETTLED && !is_confirmed)
		return BIRD_PROTOCOL_RANKED + RANK_UNCONFIRMED;
	return (uint8_t)(BIRD_PROTOCOL_RANKED + a->rank);
}

// An address that has returned needs its own route for a while, since a prefix cannot beat a stale /32.
uint32_t host_routes_list(const struct host_routes *h, bool is_confirmed, struct vip_route *routes)
{
	uint32_t n = 0;
	uint32_t n_distinct = 0;
	for (uint32_t i = 0; i < h->prefixes->n; i++)
		if (!h->omits_unused_prefixes || is_used(h, &h->prefixes->items[i]))
			routes[n++] = (struct vip_route){ .dst = h->prefixes->items[i], .protocol = ROUTES_PROTOCOL_SERVING };
	for (uint32_t i = 0; i < h->n; i++) {
		const struct host_address *a = &h->addresses[i];
		if (a->is_forwarded && (a->rank == RANK_RETURNED || !is_at_home(h, &a->dst)))
			routes[n++] = (struct vip_route){ .dst = a->dst, .protocol = protocol_of(h, a, is_confirmed) };
	}
	qsort(routes, n, sizeof *routes, vip_route_compare_items);
	for (uint32_t i = 0; i < n; i++)
		if (n_distinct == 0 || vip_route_compare_items(&routes[n_distinct - 1], &routes[i]) != 0)
			routes[n_distinct++] = routes[i];
	return n_distinct;
}

bool host_routes_is_displaced(const struct host_routes *h, const struct ip_addr *addr)
{
	bool has_family = false;
	for (uint32_t i = 0; i < h->prefixes->n; i++) {
		if (route_prefix_covers(&h->prefixes->items[i], addr))
			return false;
		has_family |= ip_addr_is_v4(&h->prefixes->items[i].addr) == ip_addr_is_v4(addr);
	}
	return has_family;
}

void host_routes_fini(struct host_routes *h)
{
	memory_free(h->addresses);
	h->addresses = nullptr;
	h->n = 0;
}
