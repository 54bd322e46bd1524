#include "manager/clients/kubernetes/core/site/pool_ranges.h"

static struct ip_addr address_before(struct ip_addr addr)
{
	for (size_t i = sizeof addr.bytes; i-- > 0;)
		if (addr.bytes[i]-- != 0)
			break;
	return addr;
}

bool pool_ranges_overlap(const struct pool_ranges *r, const struct addr_range *range)
{
	for (uint32_t i = 0; i < r->n; i++)
		if (addr_range_overlaps(&r->items[i], range))
			return true;
	return false;
}

void pool_ranges_append(struct pool_ranges *r, struct addr_range range)
{
	if (r->n < LIMIT_POOL_RANGES)
		r->items[r->n++] = range;
	else
		r->has_overflowed = true;
}

bool pool_ranges_add(struct pool_ranges *r, const struct ip_addr *addr)
{
	const struct addr_range single = { *addr, *addr };
	const struct ip_addr before = address_before(*addr);
	if (pool_ranges_overlap(r, &single))
		return false;
	if (r->n > 0 && ip_addr_equal(&r->items[r->n - 1].last, &before))
		r->items[r->n - 1].last = *addr;
	else
		pool_ranges_append(r, single);
	return true;
}

void pool_ranges_remove(struct pool_ranges *r, const struct ip_addr *addr)
{
	const struct addr_range single = { *addr, *addr };
	for (uint32_t i = 0; i < r->n; i++) {
		const struct addr_range old = r->items[i];
		if (!addr_range_overlaps(&old, &single))
			continue;
		r->items[i] = r->items[--r->n];
		if (!ip_addr_equal(&old.first, addr))
			pool_ranges_append(r, (struct addr_range){ old.first, address_before(*addr) });
		if (!ip_addr_equal(&old.last, addr))
			pool_ranges_append(r, (struct addr_range){ addr_range_at(&single, 1), old.last });
		return;
	}
}
