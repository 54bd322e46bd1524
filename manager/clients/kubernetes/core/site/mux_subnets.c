#include "manager/clients/kubernetes/core/site/mux_subnets.h"

#include <stdcountof.h>

void mux_subnets_add(struct mux_subnets *s, const struct optional_prefix *subnet)
{
	if (subnet->is_set && s->n < countof(s->items))
		s->items[s->n++] = subnet->prefix;
}

static enum pool_location locate_address(const struct mux_subnets *s, const struct store *state,
                                         const struct ip_addr *addr)
{
	bool has_family = false;
	bool knows_all = state->muxes.n > 0;
	for (uint32_t i = 0; i < state->muxes.n; i++) {
		const struct node_info *mux = store_mux(state, i);
		const struct ip_addr *own = ip_addr_is_same_family(&mux->addr, addr) ? &mux->addr : &mux->addr6;
		if (ip_addr_is_unspecified(own))
			continue;
		bool is_known = false;
		for (const struct ip_prefix *subnet = s->items; subnet < s->items + s->n; subnet++) {
			if (!ip_prefix_contains(subnet, own))
				continue;
			if (ip_prefix_contains(subnet, addr))
				return POOL_ON_LINK;
			is_known = true;
		}
		has_family = true;
		knows_all &= is_known;
	}
	if (!knows_all)
		return POOL_UNLOCATED;
	return has_family ? POOL_OFF_LINK : POOL_ON_LINK;
}

enum pool_location mux_subnets_locate(const struct mux_subnets *s, const struct store *state, const struct pool *pool)
{
	enum pool_location location = POOL_ON_LINK;
	for (const struct addr_range *range = pool->ranges; range < pool->ranges + pool->n_ranges; range++) {
		const enum pool_location first = locate_address(s, state, &range->first);
		const enum pool_location last = locate_address(s, state, &range->last);
		if (first == POOL_OFF_LINK || last == POOL_OFF_LINK)
			return POOL_OFF_LINK;
		if (first == POOL_UNLOCATED || last == POOL_UNLOCATED)
			location = POOL_UNLOCATED;
	}
	return location;
}
