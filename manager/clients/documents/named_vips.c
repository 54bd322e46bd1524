#include "manager/clients/documents/named_vips.h"

#include <string.h>

#include "common/base/scope.h"
#include "manager/core/pools/pool_rules.h"
#include "manager/core/state/addr_list.h"

struct names {
	struct store store;
	struct pool_index index;
};

static int no_memory(struct error *err)
{
	return error_set(err, ERR_NO_MEMORY, "out of memory");
}

static void names_fini(struct names *names)
{
	pool_index_fini(&names->index);
	store_fini(&names->store);
}

static int fetch_names(struct client *c, struct ip_addr *ids, uint32_t n, struct names *names, struct error *err)
{
	const struct query query = { .kind = OBJECT_VIP, .by = QUERY_NAMED, .n_addrs = n, .addrs = ids };
	TRY(client_query(c, query, &names->store, err));
	for (uint32_t i = 0; i < names->store.vips.n; i++)
		if (pool_index_link(&names->index, OBJECT_VIP, store_vip(&names->store, i), 1) != 0)
			return no_memory(err);
	return 0;
}

static void look_up(const struct names *names, const struct vip_config *vip, struct ip_addr *ret_addr)
{
	const struct vip_config *present = vip_is_unplaced(vip) ? pool_index_lookup_vip(&names->index, vip) : nullptr;
	*ret_addr = present != nullptr ? present->vip : vip->vip;
}

int named_vips_find(struct client *c, const struct vip_config *vip, struct ip_addr *ret_addr, struct error *err)
{
	SCOPED(names_fini) struct names names = {};
	struct ip_addr id = vip_name_id(vip->tenant, vip->name);
	if (vip_is_unplaced(vip))
		TRY(fetch_names(c, &id, 1, &names, err));
	look_up(&names, vip, ret_addr);
	return 0;
}

int named_vips_resolve(struct client *c, struct config_set *set, struct change_list *changes, struct error *err)
{
	SCOPED(names_fini) struct names names = {};
	SCOPED(addr_list_fini) struct addr_list ids = {};
	for (uint32_t i = 0; i < set->n_vips; i++) {
		struct vip_config *vip = set->vips[i].config;
		if (!set->vips[i].asks_pool)
			continue;
		const struct ip_addr id = vip_name_id(vip->tenant, vip->name);
		vip_unplace(vip, ip_addr_is_v4(&vip->vip));
		if (addr_list_append(&ids, &id) != 0)
			return no_memory(err);
	}
	if (ids.n > 0)
		TRY(fetch_names(c, ids.items, ids.n, &names, err));
	for (uint32_t i = 0; i < set->n_vips; i++)
		look_up(&names, set->vips[i].config, &set->vips[i].config->vip);
	for (uint32_t i = 0; changes != nullptr && i < changes->n; i++)
		if (change_is_unplaced(&changes->items[i]))
			look_up(&names, changes->items[i].vip, &changes->items[i].key.addr);
	return ids.n > 0 ? config_set_sort(set, err) : 0;
}

void named_vips_keep_pool(const struct store *state, struct vip_config *vip, json_t *warnings)
{
	const struct vip_config *old = store_lookup_vip(state, &vip->vip);
	if (old == nullptr || old->pool[0] == '\0' || vip->pool[0] != '\0' || vip_name_compare(old, vip) != 0)
		return;
	memcpy(vip->pool, old->pool, sizeof vip->pool);
	json_array_append_new(warnings, json_sprintf("%s: pool: is omitted, but the VIP stays in pool \"%s\"; to take it "
	                                             "out, use `anantactl apply --take-over` (take_over over HTTP)",
	                                             vip->name, vip->pool));
}

// Returns true if the change gives a new VIP a free address of its pool. If a name returns while its old address is in
// hold-down, the plan's copy of the state machine has already put the VIP there, so it takes no free address.
static bool takes_free_addr(const struct store *state, const struct change *c, uint64_t now_ms)
{
	const struct pool_rest *rest = store_lookup_rest(state, &c->key.addr);
	return c->key.kind == OBJECT_VIP && !c->is_delete && c->vip->pool[0] != '\0' &&
	       store_lookup_vip(state, &c->key.addr) == nullptr && (rest == nullptr || rest->until_ms <= now_ms);
}

int named_vips_check_room(const struct store *state, const struct change_list *changes, uint64_t now_ms,
                          struct error *err)
{
	uint32_t n_taken[LIMIT_POOLS][2] = { { 0 } };
	for (uint32_t i = 0; i < changes->n; i++) {
		const struct change *c = &changes->items[i];
		if (!takes_free_addr(state, c, now_ms))
			continue;
		const struct object_key key = object_key_of_name(OBJECT_POOL, c->vip->pool);
		const struct pool *pool = store_lookup(state, &key);
		const uint32_t pool_idx = store_seek(&state->pools, &key);
		const bool is_v4 = ip_addr_is_v4(&c->key.addr);
		if (pool == nullptr || pool_idx >= LIMIT_POOLS)
			continue;
		const struct pool_usage *u = &pool->usage[!is_v4];
		if (++n_taken[pool_idx][!is_v4] > u->n_free)
			return pool_rules_refuse_full(pool, is_v4, u->next_free_ms > now_ms ? u->next_free_ms - now_ms : 0, err);
	}
	return 0;
}
