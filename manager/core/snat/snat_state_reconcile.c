// Leases follow the configuration: pools and their shape, who may hold ranges, and what they get before they ask.
#include "manager/core/snat/snat_state.h"

#include "common/model/limits.h"
#include "common/model/replay/old_schemas.h"
#include "manager/core/snat/snat_state_parts.h"

static bool lists_dip(const struct vip_config *vip, const struct ip_addr *dip)
{
	return sorted_lookup(dip, vip->snat_dips, vip->n_snat_dips, sizeof *dip, ip_addr_compare_items) != NULL;
}

// A stopped VM keeps its leases.
static bool may_hold(const struct store *store, const struct vip_config *vip, const struct ip_addr *dip)
{
	return store_lookup_address(store, dip) != NULL && !store_is_disowned(store, &vip->vip, dip);
}

static bool stays(const struct store *store, const struct vip_config *vip, const struct ip_addr *dip)
{
	return vip != NULL && lists_dip(vip, dip) && may_hold(store, vip, dip);
}

// Ends what DIPs hold that may not any more; all DIPs, without a VIP.
static void remove_strangers(struct snat_state *s, const struct store *store, const struct vip_config *vip,
                             struct snat_pool *pool)
{
	for (uint32_t i = 0; i < pool->holders.n && !s->is_broken; i++)
		if (!stays(store, vip, &pool->holders.items[i].demand.dip))
			(void)snat_state_end_all_of(s, &pool->vip, &pool->holders.items[i].demand.dip, store);
	for (uint32_t i = pool->holders.n; i-- > 0 && !s->is_broken;) { // from the end, so that little has to move
		struct snat_holder *holder = &pool->holders.items[i];
		if (holder->n_ranges > 0 || stays(store, vip, &holder->demand.dip))
			continue;
		snat_dips_remove(&s->dips, &holder->demand.dip, &pool->vip);
		snat_pool_remove_holder(pool, holder);
	}
}

// With as_is, a new endpoint takes its ports from their holders: such lists are written by programs, which cannot revoke leases.
static void clear_endpoints(struct snat_state *s, const struct store *store, const struct vip_config *vip,
                            const struct snat_pool *pool)
{
	struct lease lease;
	for (uint32_t i = 0; i < vip->n_endpoints; i++) {
		const struct endpoint *e = &vip->endpoints[i];
		for (uint32_t port = e->port; port <= endpoint_last_port(e); port = (port | (pool->range_size - 1u)) + 1)
			if (snat_pool_lookup(pool, port, &lease))
				snat_state_end_lease(s, &lease, store);
	}
}

static bool is_new_holder(const struct store *store, const struct vip_config *vip, const struct snat_pool *pool,
                          const struct ip_addr *dip)
{
	return (pool == NULL || snat_pool_lookup_holder(pool, dip) == NULL) && may_hold(store, vip, dip);
}

int snat_state_put_claims(struct snat_state *s, const struct store *store, const struct vip_config *vip,
                          struct snat_pool *pool)
{
	pool->as_is = vip->snat.as_is;
	pool->max_ranges = vip->snat.max_ports_per_dip / vip->snat.range_size;
	for (uint32_t i = 0; i < vip->n_snat_dips; i++) {
		const struct ip_addr *dip = &vip->snat_dips[i];
		if (!is_new_holder(store, vip, pool, dip))
			continue;
		const struct snat_pool *other = snat_state_next_pool(s, dip, &(uint32_t){ 0 });
		struct snat_holder *holder = snat_pool_insert_holder(pool, dip);
		if (holder == NULL || snat_dips_insert(&s->dips, dip, &pool->vip) != 0)
			return ERR_NO_MEMORY;
		if (other != NULL)
			holder->demand = snat_pool_lookup_holder(other, dip)->demand;
	}
	return 0;
}

int snat_state_check_room(const struct snat_state *s, const struct store *store, const struct ip_addr *vips,
                          uint32_t n_vips, struct error *err)
{
	char text[IP_ADDR_TEXT_BYTES];
	uint64_t n_runs = s->n_runs;
	if (replays_before(store, SCHEMA_SCALE) || n_runs + (uint64_t)n_vips * LIMIT_SNAT_DIPS_PER_VIP <= s->max_runs)
		return 0;
	for (uint32_t i = 0; i < n_vips; i++) {
		const struct vip_config *vip = store_lookup_vip(store, &vips[i]);
		const struct snat_pool *pool = snat_state_lookup_pool(s, &vips[i]);
		if (vip == NULL || vip_config_prealloc_ports(vip) == 0)
			continue;
		for (uint32_t k = 0; k < vip->n_snat_dips; k++)
			if (is_new_holder(store, vip, pool, &vip->snat_dips[k]) && ++n_runs > s->max_runs)
				return error_set(err, ERR_LIMIT,
				                 "snat: no room for the ports of %s: a site holds at most %u runs of leases; remove "
				                 "DIPs from `snat` lists, or lower idle_s",
				                 ip_addr_format(&vip->snat_dips[k], text), s->max_runs);
	}
	return 0;
}

// The pool of a VIP with SNAT DIPs, in the shape that the VIP asks for.
static int shape_pool(struct snat_state *s, const struct store *store, const struct vip_config *vip,
                      struct snat_pool **pool)
{
	if (*pool == NULL && snat_state_make_pool(s, store, &vip->vip, vip->snat.range_size, pool) != 0)
		return ERR_NO_MEMORY;
	if ((*pool)->range_size != vip->snat.range_size &&
	    snat_pool_reshape(*pool, vip->snat.range_size, (*pool)->seed, !replays_before(store, SCHEMA_SCALE)) != 0)
		return ERR_NO_MEMORY;
	return snat_state_set_retired(s, *pool, false) != 0 ? ERR_NO_MEMORY : snat_pool_set_exclusions(*pool, vip);
}

static uint32_t min_u32(uint32_t a, uint32_t b)
{
	return a < b ? a : b;
}

// What a DIP is leased before it asks, in ranges.
static uint32_t prealloc_ranges(const struct vip_config *vip, const struct snat_pool *pool)
{
	const struct snat_policy *policy = &vip->snat;
	uint32_t wanted = (vip_config_prealloc_ports(vip) + policy->range_size - 1) / policy->range_size;
	uint32_t share = pool->holders.n == 0 ? 0 : (pool->n_ranges - pool->n_excluded) / pool->holders.n;
	return min_u32(min_u32(wanted, share), policy->max_ports_per_dip / policy->range_size);
}

// One range after the other to each, so that everybody has as many when ranges run out.
static void preallocate_ranges(struct snat_state *s, struct snat_pool *pool, uint32_t wanted, struct snat_now now)
{
	for (uint32_t n = 1; n <= wanted; n++)
		for (uint32_t i = 0; i < pool->holders.n; i++)
			if (pool->holders.items[i].n_ranges < n && snat_state_grant(s, pool, &pool->holders.items[i], 1, now) == 0)
				return;
}

// How many ranges it takes until each holder has at least `level`.
static uint32_t count_missing(const struct snat_pool *pool, uint32_t level)
{
	uint32_t n = 0;
	for (uint32_t i = 0; i < pool->holders.n; i++)
		n += level - min_u32(level, pool->holders.items[i].n_ranges);
	return n;
}

// The same amounts, but to each holder at once.
static void preallocate_runs(struct snat_state *s, struct snat_pool *pool, uint32_t wanted, struct snat_now now)
{
	const uint32_t n_free = pool->n_unused + pool->n_freed - snat_pool_count_quarantined(pool, now);
	uint32_t level = wanted;
	while (count_missing(pool, level) > n_free) // wanted is at most an equal share, so this is O(ranges)
		level--;
	uint32_t n_spare = level < wanted ? n_free - count_missing(pool, level) : 0;
	for (uint32_t i = 0; i < pool->holders.n; i++) {
		struct snat_holder *holder = &pool->holders.items[i];
		if (holder->n_ranges > level || (holder->n_ranges > 0 && snat_state_is_full(s, now)))
			continue;
		const uint32_t n_extra = min_u32(n_spare, 1);
		n_spare -= n_extra;
		(void)snat_state_grant(s, pool, holder, level + n_extra - holder->n_ranges, now);
	}
}

int snat_state_reconcile(struct snat_state *s, const struct store *store, const struct ip_addr *vip_addr)
{
	const struct snat_now now = snat_now_of(s, store);
	const struct vip_config *vip = store_lookup_vip(store, vip_addr);
	struct snat_pool *pool = snat_state_own_pool(s, vip_addr);
	if (vip != NULL && vip->n_snat_dips == 0)
		vip = NULL;
	if (pool != NULL)
		remove_strangers(s, store, vip, pool);
	if (pool != NULL && vip != NULL && vip->snat.as_is)
		clear_endpoints(s, store, vip, pool);
	if (s->is_broken)
		return ERR_NO_MEMORY;
	if (vip == NULL && pool == NULL)
		return 0;
	if (vip == NULL) // without exclusions, so that nothing but its leases tells one retired pool from another
		return snat_pool_set_exclusions(pool, NULL) != 0 ? ERR_NO_MEMORY : snat_state_set_retired(s, pool, true);
	if (shape_pool(s, store, vip, &pool) != 0 || snat_state_put_claims(s, store, vip, pool) != 0)
		return ERR_NO_MEMORY;
	if (now.has_runs)
		preallocate_runs(s, pool, prealloc_ranges(vip, pool), now);
	else
		preallocate_ranges(s, pool, prealloc_ranges(vip, pool), now);
	return s->is_broken ? ERR_NO_MEMORY : 0;
}

int snat_state_reseed(struct snat_state *s, const struct store *store)
{
	for (uint32_t i = 0; i < s->pools.n; i++) {
		const struct ip_addr vip = ((const struct snat_pool *)paged_array_at(&s->pools, i))->vip;
		struct snat_pool *pool = snat_state_own_pool(s, &vip);
		if (pool == NULL || snat_pool_reshape(pool, pool->range_size, snat_seed_of(store, &vip),
		                                      !replays_before(store, SCHEMA_SCALE)) != 0)
			return ERR_NO_MEMORY;
		if (!pool->is_retired && snat_pool_set_exclusions(pool, store_lookup_vip(store, &vip)) != 0)
			return ERR_NO_MEMORY;
	}
	return 0;
}
