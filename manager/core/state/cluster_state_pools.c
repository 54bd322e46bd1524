// Changes of VIPs and pools: allocation, and the rests (hold-downs) of freed addresses. Rests change like any object,
// so a refusal takes them back.
#include "common/base/scope.h"
#include "common/model/objects/announced.h"
#include "common/model/replay/old_schemas.h"
#include "manager/core/networks/member_rules.h"
#include "manager/core/pools/pool_rules.h"
#include "manager/core/state/cluster_state_parts.h"
#include "manager/core/state/rules.h"

static int put_rest(struct cluster_state *s, const struct pool_rest *rest, struct progress *p, struct error *err)
{
	return cluster_state_put(s, &(struct change){ .key = object_key_of(OBJECT_REST, rest), .rest = *rest }, p, err);
}

// Deletes a rest. Does nothing if `rest` is NULL.
static int drop_rest(struct cluster_state *s, const struct pool_rest *rest, struct progress *p, struct error *err)
{
	if (rest == nullptr)
		return 0;
	return cluster_state_put(s, &(struct change){ .key = object_key_of(OBJECT_REST, rest), .is_delete = true }, p, err);
}

static int begin_rest(struct cluster_state *s, const struct vip_config *vip, struct progress *p, struct error *err)
{
	const struct pool *pool = pool_index_find(&s->index.pools, &(struct addr_range){ vip->vip, vip->vip }, nullptr);
	if (pool == nullptr)
		return 0;
	struct pool_rest rest = { .addr = vip->vip,
		                      .until_ms = p->now_ms + pool->rest_s * 1000ULL,
		                      .version = s->store.version };
	memcpy(rest.pool, pool->name, sizeof rest.pool);
	memcpy(rest.tenant, vip->tenant, sizeof rest.tenant);
	memcpy(rest.name, vip->name, sizeof rest.name);
	const struct paged_array *all = &s->index.pools.rests[RESTS_OF_CLUSTER];
	if (all->n >= LIMIT_RESTS)
		TRY(drop_rest(s, store_at(all, 0), p, err));
	return put_rest(s, &rest, p, err);
}

// Applies a precondition about the unplaced address to the address that the VIP has been given.
static int check_expected(const struct cluster_state *s, const struct ip_addr *unplaced, const struct change *c,
                          const struct progress *p, struct error *err)
{
	const struct vip_config *old = store_lookup_vip(&s->store, &c->key.addr);
	if (p->terms->expects.n != 1 || !ip_addr_equal(&p->terms->expects.items[0].vip, unplaced) ||
	    (old != nullptr && vip_config_equal(old, c->vip)))
		return 0;
	struct vip_expect expect = { c->key.addr, p->terms->expects.items[0].version };
	return cluster_state_check_terms(s, &(struct command_terms){ .expects = { 1, 1, &expect } }, &c->key, err);
}

static int place_vip(const struct cluster_state *s, const struct pool_request *r, struct change *c,
                     const struct progress *p, struct error *err)
{
	const struct ip_addr unplaced = c->vip->vip;
	const struct network_facts networks = state_index_network_facts(&s->index, &s->store);
	TRY(vip_config_validate(c->vip, err));
	const bool is_in_network = c->vip->is_private && pool_index_lookup_vip(&s->index.pools, c->vip) == nullptr;
	const int code = is_in_network ? member_rules_place_vip(&networks, c->vip, err) : pool_rules_place(r, c->vip, err);
	c->key.addr = c->vip->vip;
	if (code != 0)
		return code;
	TRY(cluster_state_check_rights(s, c, p, err));
	return check_expected(s, &unplaced, c, p, err);
}

static int prepare_put(struct cluster_state *s, struct change *c, struct progress *p, struct error *err)
{
	const struct pool_facts facts = state_index_pool_facts(&s->index, &s->store);
	const struct pool_request r = { .state = &facts,
		                            .now_ms = p->now_ms,
		                            .n_vips = state_index_usage(&s->index, c->vip->tenant)->counts.n[QUOTA_VIPS],
		                            .is_of_tenant = p->author.role == IDENTITY_TENANT,
		                            .terms = p->terms };
	if (vip_is_unplaced(c->vip))
		TRY(place_vip(s, &r, c, p, err));
	TRY(pool_rules_check_membership(&r, c->vip, err));
	TRY(rules_check_change(s, c, p->now_ms, err));
	TRY(pool_rules_check_vip(&r, c->vip, err));
	return drop_rest(s, store_lookup_rest(&s->store, &c->key.addr), p, err);
}

// Ends the rests of the addresses that leave the pool, and shortens the others to the pool's new rest time. `next` is
// NULL if the pool is deleted.
static int trim_rests(struct cluster_state *s, const struct addr_range *old, const struct pool *next,
                      struct progress *p, struct error *err)
{
	const struct object_key first = object_key_of_addr(OBJECT_REST, &old->first);
	for (uint32_t i = store_seek(&s->store.rests, &first); i < s->store.rests.n;) {
		struct pool_rest rest = *(const struct pool_rest *)store_at(&s->store.rests, i);
		if (ip_addr_compare(&rest.addr, &old->last) > 0)
			break;
		if (next == nullptr || !pool_has_addr(next, &rest.addr)) {
			TRY(drop_rest(s, &rest, p, err));
			continue;
		}
		const uint64_t latest_ms = p->now_ms + next->rest_s * 1000ULL;
		rest.until_ms = rest.until_ms < latest_ms ? rest.until_ms : latest_ms;
		TRY(put_rest(s, &rest, p, err));
		i++;
	}
	return 0;
}

int cluster_state_check_with_pools(struct cluster_state *s, struct change *c, struct progress *p, struct error *err)
{
	if (c->key.kind == OBJECT_VIP && !c->is_delete) // a client may send back the result of a query
		announced_forget(c->vip);
	if (c->key.kind == OBJECT_VIP && !c->is_delete && !replays_before(&s->store, SCHEMA_SITES))
		return prepare_put(s, c, p, err);
	TRY(rules_check_change(s, c, p->now_ms, err));
	if (c->key.kind == OBJECT_VIP && c->is_delete)
		return begin_rest(s, store_lookup_vip(&s->store, &c->key.addr), p, err);
	const struct pool *old = c->key.kind == OBJECT_POOL ? store_lookup_pool(&s->store, c->key.name) : nullptr;
	for (uint32_t i = 0; old != nullptr && i < old->n_ranges; i++)
		TRY(trim_rests(s, &old->ranges[i], c->is_delete ? nullptr : c->pool, p, err));
	return 0;
}

// ---- advertisements ----

// Touches the VIPs of `pool` that `other` announces differently. Both may be NULL.
static int touch_vips(struct cluster_state *s, const struct pool *pool, const struct pool *other, struct progress *p)
{
	if (pool == nullptr || pool->n_advertisements == 0)
		return 0;
	const bool is_alike = other != nullptr && fields_equal(&pool_announce_record, pool, other);
	struct pool_cursor cursor = {};
	for (const struct vip_config *vip; (vip = pool_next_vip(&s->store, pool, &cursor)) != nullptr;) {
		const struct object_key key = object_key_of_addr(OBJECT_VIP, &vip->vip);
		if (is_alike && pool_has_addr(other, &vip->vip))
			continue;
		if (touched_list_append(&p->touched, &key, false) != 0)
			return ERR_NO_MEMORY;
	}
	return 0;
}

static bool has_touched_muxes(const struct progress *p)
{
	for (uint32_t i = 0; i < p->touched.n; i++)
		if (p->touched.items[i].key.kind == OBJECT_MUX || p->touched.items[i].key.kind == OBJECT_MUX_DRAIN)
			return true;
	return false;
}

// Whether a mux routes a VIP that stays at its holder depends on the other muxes, too.
static int touch_routed_holders(struct cluster_state *s, struct progress *p)
{
	for (uint32_t i = 0; i < s->store.vips.n; i++) {
		const struct vip_config *vip = store_vip(&s->store, i);
		if (!vip->stays_at_holder || !announced_summary(announced_pool_of(&s->store, vip), vip).by_bgp)
			continue;
		const struct object_key key = object_key_of_addr(OBJECT_VIP, &vip->vip);
		if (touched_list_append(&p->touched, &key, false) != 0)
			return ERR_NO_MEMORY;
	}
	return 0;
}

int cluster_state_follow_pools(struct cluster_state *s, struct progress *p)
{
	for (uint32_t i = 0; i < p->undo.n; i++) {
		const struct change *undo = &p->undo.items[i];
		if (undo->key.kind != OBJECT_POOL)
			continue;
		const struct pool *before = undo->is_delete ? nullptr : undo->pool;
		const struct pool *after = store_lookup_pool(&s->store, undo->key.name);
		TRY(touch_vips(s, before, after, p));
		TRY(touch_vips(s, after, before, p));
	}
	return s->store.pools.n > 0 && has_touched_muxes(p) ? touch_routed_holders(s, p) : 0;
}
