#include "manager/core/pools/pool_rules.h"

#include "common/base/reason.h"
#include "common/base/scope.h"
#include "common/base/sorted.h"
#include "common/model/objects/feature.h"
#include "common/model/objects/announced.h"
#include "common/model/replay/old_schemas.h"
#include "common/model/value_text.h"
#include "manager/core/index/owned_array.h"
#include "manager/core/networks/prefix_rules.h"

// ---- pools ----

const struct vip_config *pool_next_vip(const struct store *store, const struct pool *pool, struct pool_cursor *cursor)
{
	while (cursor->range < pool->n_ranges) {
		const struct addr_range *r = &pool->ranges[cursor->range];
		const uint32_t i = owned_array_seek(&store->vips, &r->first, ip_addr_compare_pointed) + cursor->n_found++;
		if (i < store->vips.n && ip_addr_compare(&store_vip(store, i)->vip, &r->last) <= 0)
			return store_vip(store, i);
		*cursor = (struct pool_cursor){ .range = cursor->range + 1 };
	}
	return nullptr;
}

// Checks that the pool keeps each address that it has given to a VIP. `next` is NULL for a deletion.
static int check_vips_stay(const struct store *store, const struct pool *old, const struct pool *next,
                           struct error *err)
{
	struct pool_cursor cursor = {};
	for (const struct vip_config *vip; (vip = pool_next_vip(store, old, &cursor)) != nullptr;)
		if (vip->pool[0] != '\0' && !pool_has_addr(next, &vip->vip))
			return error_set(err, ERR_CONFLICT,
			                 "pool: \"%s\" has given %s to VIP \"%s\" of tenant \"%s\"; delete that VIP first, or "
			                 "take it out of the pool with `anantactl vip set VIP pool=- --take-over`",
			                 old->name, IP_ADDR_TEXT(&vip->vip), vip->name, vip->tenant);
	return 0;
}

static int refuse_direct(const struct pool *pool, const struct vip_config *vip, struct error *err)
{
	return error_set(err, ERR_CONFLICT,
	                 "announce: VIP %s has vm.direct, and its host cannot follow the advertisements of pool \"%s\"; "
	                 "keep direct VIPs in a pool that has none",
	                 IP_ADDR_TEXT(&vip->vip), pool->name);
}

static int check_none_is_direct(const struct store *store, const struct pool *pool, struct error *err)
{
	struct pool_cursor cursor = {};
	for (const struct vip_config *vip; (vip = pool_next_vip(store, pool, &cursor)) != nullptr;)
		if (vip->vm.is_direct)
			return refuse_direct(pool, vip, err);
	return 0;
}

static int refuse_unknown(const char *name, struct error *err)
{
	return error_set(err, ERR_NOT_FOUND, "pool: there is no pool \"%s\"; see `anantactl pool list` and `pool create`",
	                 name);
}

// A put that changes nothing keeps the revision, so that it can be repeated.
static int settle_revision(const struct pool *old, struct pool *pool, struct error *err)
{
	const uint64_t wanted = pool->revision;
	pool->revision = old != nullptr ? old->revision : 0;
	if (old != nullptr && fields_equal(&pool_record, old, pool))
		return 0;
	if (++pool->revision == wanted || wanted == 0)
		return 0;
	return error_set(err, ERR_CONFLICT, "pool: somebody else has just changed \"%s\"; look at it, and try again",
	                 pool->name);
}

int pool_rules_check_change(const struct store *store, const struct pool_index *index, struct change *c,
                            struct error *err)
{
	if (c->key.kind == OBJECT_REST)
		return error_set(err, ERR_INVALID, "rest: only the managers set it");
	const struct pool *old = store_lookup_pool(store, c->key.name);
	if (c->is_delete)
		return old != nullptr ? check_vips_stay(store, old, nullptr, err) : refuse_unknown(c->key.name, err);
	TRY(pool_validate(c->pool, err));
	TRY(prefix_rules_check_pool(&store->settings, c->pool, err));
	TRY(settle_revision(old, c->pool, err));
	if (old == nullptr && store->pools.n >= LIMIT_POOLS)
		return error_set(err, ERR_LIMIT, "the site holds %d pools already, which is the limit", LIMIT_POOLS);
	for (uint32_t i = 0; i < c->pool->n_ranges; i++) {
		const struct pool *other = pool_index_find(index, &c->pool->ranges[i], old);
		if (other != nullptr)
			return error_set(err, ERR_CONFLICT, "addresses: %s overlaps pool \"%s\"",
			                 ADDR_RANGE_TEXT(&c->pool->ranges[i]), other->name);
	}
	if (c->pool->n_advertisements > 0)
		TRY(check_none_is_direct(store, c->pool, err));
	return old != nullptr ? check_vips_stay(store, old, c->pool, err) : 0;
}

// ---- choosing an address ----

static unsigned long long whole_seconds(uint64_t ms)
{
	return (ms + 999) / 1000;
}

// Returns the time until the next of these rests ends, or 0 if all have ended.
static uint64_t wait_ms_of(const struct pool_request *r, const struct rest_span *span)
{
	return rest_span_n_resting(span) > 0 ? rest_span_at(span, span->first_resting)->until_ms - r->now_ms : 0;
}

int pool_rules_refuse_full(const struct pool *pool, bool is_v4, uint64_t wait_ms, struct error *err)
{
	if (wait_ms > 0)
		return error_set(err, ERR_LIMIT,
		                 "pool: \"%s\" has no free IPv%d address; a resting one is free in %llu s (`anantactl pool set "
		                 "%s --rest` shortens that)",
		                 pool->name, is_v4 ? 4 : 6, whole_seconds(wait_ms), pool->name);
	return error_set(
		err, ERR_LIMIT,
		"pool: \"%s\" has no free IPv%d address; delete a VIP first, or add addresses with `anantactl pool set`",
		pool->name, is_v4 ? 4 : 6);
}

// A tenant's certificate does not learn which other pools there are.
static int check_admitted(const struct pool_request *r, const struct pool *pool, const struct vip_config *vip,
                          struct error *err)
{
	if (pool != nullptr && (pool_lists_tenant(pool, vip->tenant) || (pool->n_tenants == 0 && !r->is_of_tenant)))
		return 0;
	if (pool == nullptr && !r->is_of_tenant)
		return refuse_unknown(vip->pool, err);
	return error_set(
		err, ERR_DENIED,
		"pool: tenant \"%s\" may not use a pool \"%s\"; an operator allows it with `anantactl pool set --tenants`",
		vip->tenant, vip->pool);
}

static bool is_own_rest(const struct pool_rest *rest, const struct vip_config *vip)
{
	return strcmp(rest->tenant, vip->tenant) == 0 && strcmp(rest->name, vip->name) == 0;
}

// The controller of the Kubernetes cluster C gives its VIPs the owner kubernetes/C, and names that begin with C/.
static bool is_rest_of_cluster(const struct pool_request *r, const struct pool_rest *rest, const struct vip_config *vip)
{
	char owner[VIP_NAME_BYTES];
	const int n = (int)strcspn(rest->name, "/");
	return !replays_before(r->state->store, SCHEMA_STAYS) && strcmp(rest->tenant, vip->tenant) == 0 &&
	       rest->name[n] == '/' && text_format(owner, sizeof owner, "kubernetes/%.*s", n, rest->name) &&
	       strcmp(owner, vip->owner) == 0;
}

static bool is_reserved(const struct pool_request *r, const struct ip_addr *addr)
{
	const struct command_terms *t = r->terms;
	return !replays_before(r->state->store, SCHEMA_STAYS) &&
	       sorted_lookup(addr, t->reserved, t->n_reserved, sizeof *addr, ip_addr_compare_items) != nullptr;
}

static bool is_later(const struct pool_rest *a, const struct pool_rest *b)
{
	return a->version != b->version ? a->version > b->version : ip_addr_compare(&a->addr, &b->addr) > 0;
}

static bool find_earlier_addr(const struct pool_search *q, const struct vip_config *vip, struct ip_addr *ret_addr)
{
	const struct ip_addr id = vip_name_id(vip->tenant, vip->name);
	const struct pool_rest *last = nullptr;
	struct object_walk walk = object_index_at(&q->state->index->named_rests, &id);
	for (const struct pool_rest *rest; (rest = object_walk_next(&walk)) != nullptr;)
		if (is_own_rest(rest, vip) && strcmp(rest->pool, vip->pool) == 0 && ip_addr_is_v4(&rest->addr) == q->is_v4 &&
		    (last == nullptr || is_later(rest, last)))
			last = rest;
	if (last == nullptr || pool_search_is_taken(q, &last->addr))
		return false;
	*ret_addr = last->addr;
	return true;
}

// A refusal takes back the rests that its command began, so waiting for those would be in vain.
static uint64_t useful_wait_ms(const struct pool_request *r, struct rest_span span)
{
	return rest_span_n_resting(&span) > 0 &&
	               rest_span_at(&span, span.first_resting)->version != r->state->store->version
	           ? wait_ms_of(r, &span)
	           : 0;
}

static struct rest_span rests_of(const struct pool_request *r, enum rest_group group, const struct pool *pool,
                                 const struct vip_config *vip)
{
	return pool_index_rests(
		r->state->index, (struct rest_filter){ group, pool->name, ip_addr_is_v4(&vip->vip), vip->tenant }, r->now_ms);
}

static int refuse_hoarding(const struct pool_request *r, const struct rest_span *own, const char *why,
                           struct error *err)
{
	char advice[NAME_BYTES] = "delete its VIPs in a command of their own";
	if (useful_wait_ms(r, *own) > 0)
		text_format(advice, sizeof advice, "the next rest ends in %llu s", whole_seconds(wait_ms_of(r, own)));
	return error_set(err, ERR_LIMIT, "pool: the resting addresses of tenant \"%s\" (%u) %s; %s",
	                 rest_span_at(own, own->first)->tenant, rest_span_n_resting(own), why, advice);
}

// Checks that the tenant may hold one more address.
static int check_share(const struct pool_request *r, const struct pool *pool, const struct vip_config *vip,
                       struct error *err)
{
	const struct quota *quota = store_lookup_quota(r->state->store, vip->tenant);
	const uint64_t max_vips = quota != nullptr ? quota->most[QUOTA_VIPS] : 0;
	const struct rest_span all = rests_of(r, RESTS_OF_TENANT, pool, vip);
	const struct rest_span here = rests_of(r, RESTS_OF_TENANT_IN_POOL, pool, vip);
	if (max_vips > 0 && rest_span_n_resting(&all) > 0 && r->n_vips + rest_span_n_resting(&all) >= max_vips)
		return refuse_hoarding(r, &all, "count against its quota of VIPs", err);
	if (!r->is_of_tenant)
		return 0;
	if (rest_span_n_resting(&all) >= LIMIT_RESTS_PER_TENANT)
		return refuse_hoarding(r, &all, "are at the limit", err);
	const bool is_shared = pool->n_tenants > 1 || pool_lists_tenant(pool, GRANT_ALL_TENANTS);
	if (is_shared && rest_span_n_resting(&here) > 0 &&
	    rest_span_n_resting(&here) >= pool_usage_of(r->state, pool, ip_addr_is_v4(&vip->vip), r->now_ms).n_free)
		return refuse_hoarding(r, &here, "leave too few for other tenants", err);
	return 0;
}

static bool is_eligible(const struct pool_request *r, const struct vip_config *vip, const struct ip_addr *addr)
{
	return !vip_config_has_dip(vip, addr) && !is_reserved(r, addr);
}

// Finds the address that has rested longest among those of the VIP's Kubernetes cluster. Like pool_search_next, this
// function skips the addresses that the present command has freed.
static bool find_addr_of_cluster(const struct pool_request *r, const struct pool_search *q,
                                 const struct vip_config *vip, struct ip_addr *ret_addr)
{
	const struct rest_span own = rests_of(r, RESTS_OF_TENANT_IN_POOL, q->pool, vip);
	for (uint32_t i = own.first_resting; i < own.end; i++) {
		const struct pool_rest *rest = rest_span_at(&own, i);
		if (is_rest_of_cluster(r, rest, vip) && rest->version != r->state->store->version &&
		    is_eligible(r, vip, &rest->addr) && !pool_search_is_taken(q, &rest->addr)) {
			*ret_addr = rest->addr;
			return true;
		}
	}
	return false;
}

int pool_rules_place(const struct pool_request *r, struct vip_config *vip, struct error *err)
{
	const struct vip_config *present = pool_index_lookup_vip(r->state->index, vip);
	const struct pool *pool = store_lookup_pool(r->state->store, vip->pool);
	if (present != nullptr) {
		vip->vip = present->vip;
		return 0;
	}
	const int code = check_admitted(r, pool, vip, err);
	if (code != 0 || pool == nullptr)
		return code;
	struct pool_search q;
	struct ip_addr addr;
	pool_search_init(&q, r->state, pool, ip_addr_is_v4(&vip->vip), r->now_ms);
	const bool has_earlier = find_earlier_addr(&q, vip, &addr) && is_eligible(r, vip, &addr);
	bool is_found = has_earlier;
	while (!is_found && pool_search_next(&q, &addr))
		is_found = is_eligible(r, vip, &addr);
	// Clients may still know a resting address, so a cluster gets one of its own only if it can have no other.
	if (!has_earlier && (!is_found || check_share(r, pool, vip, nullptr) != 0))
		is_found |= find_addr_of_cluster(r, &q, vip, &addr);
	if (!is_found)
		return pool_rules_refuse_full(pool, q.is_v4, useful_wait_ms(r, q.rests), err);
	vip->vip = addr;
	return 0;
}

// ---- VIPs ----

// Checks a VIP that covers addresses which it did not have before, whether it names a pool or not.
static int check_claim(const struct pool_request *r, const struct vip_config *vip, struct error *err)
{
	const struct ip_prefix prefix = vip_config_prefix(vip);
	const struct addr_range range = addr_range_of_prefix(&prefix);
	const struct pool *pool = pool_index_find(r->state->index, &range, nullptr);
	if (pool == nullptr)
		return 0;
	if (r->is_of_tenant && (vip->vm.prefix_bits != 0 || !pool_lists_tenant(pool, vip->tenant)))
		return error_set(err, ERR_DENIED, "vip: %s is reserved for a pool; choose another address",
		                 IP_ADDR_TEXT(&vip->vip));
	const struct pool_rest *rest = store_lookup_rest(r->state->store, &vip->vip);
	if (rest == nullptr || rest->until_ms <= r->now_ms)
		return check_share(r, pool, vip, err);
	if (is_own_rest(rest, vip) || is_rest_of_cluster(r, rest, vip) || (r->terms->takes_over && !r->is_of_tenant))
		return 0;
	return error_advise(err, ERR_CONFLICT, r->is_of_tenant ? ERROR_OPTION_NONE : ERROR_OPTION_TAKE_OVER,
	                    "vip: %s is resting for another %llu s; choose another address%s", IP_ADDR_TEXT(&vip->vip),
	                    whole_seconds(rest->until_ms - r->now_ms),
	                    r->is_of_tenant ? "" : ", or apply with --take-over");
}

int pool_rules_check_membership(const struct pool_request *r, const struct vip_config *vip, struct error *err)
{
	const struct vip_config *old = store_lookup_vip(r->state->store, &vip->vip);
	if (vip->pool[0] == '\0' || (old != nullptr && strcmp(old->pool, vip->pool) == 0))
		return 0;
	const struct pool *pool = store_lookup_pool(r->state->store, vip->pool);
	TRY(check_admitted(r, pool, vip, err));
	if (pool_has_addr(pool, &vip->vip))
		return 0;
	return error_set(err, ERR_CONFLICT, "pool: %s is not in pool \"%s\"%s", IP_ADDR_TEXT(&vip->vip), vip->pool,
	                 old != nullptr ? "; a VIP keeps its address, so delete it to move it there" : "");
}

int pool_rules_check_vip(const struct pool_request *r, const struct vip_config *vip, struct error *err)
{
	const struct vip_config *old = store_lookup_vip(r->state->store, &vip->vip);
	const struct vip_config *namesake = pool_index_lookup_vip(r->state->index, vip);
	if (namesake != nullptr && namesake != old)
		return error_set(err, ERR_CONFLICT,
		                 "name: \"%s\" has the address %s; delete that VIP first, or choose another name", vip->name,
		                 IP_ADDR_TEXT(&namesake->vip));
	if (vip->vm.is_direct && announced_pool_of(r->state->store, vip) != nullptr)
		return refuse_direct(announced_pool_of(r->state->store, vip), vip, err);
	if (old != nullptr && !r->terms->takes_over && vip_check_successor(old, vip, err) != 0)
		return ERR_CONFLICT;
	return old == nullptr || vip_config_prefix(vip).bits < vip_config_prefix(old).bits ? check_claim(r, vip, err) : 0;
}
