#include "manager/core/pools/pool_index.h"

#include "manager/core/index/owned_array.h"

struct rest_key {
	struct rest_filter filter;
	uint64_t until_ms;
	uint64_t version;
	struct ip_addr addr;
};

static int compare_rest(const void *of_key, const void *item)
{
	const struct rest_key *key = of_key;
	const struct rest_filter *f = &key->filter;
	const struct pool_rest *rest = *(const struct pool_rest *const *)item;
	const bool is_by_pool = f->group == RESTS_OF_POOL || f->group == RESTS_OF_TENANT_IN_POOL;
	int order = f->group >= RESTS_OF_TENANT ? strcmp(f->tenant, rest->tenant) : 0;
	if (order == 0 && is_by_pool)
		order = strcmp(f->pool, rest->pool);
	if (order == 0 && is_by_pool)
		order = (int)f->is_v4 - (int)ip_addr_is_v4(&rest->addr);
	if (order == 0)
		order = (key->until_ms > rest->until_ms) - (key->until_ms < rest->until_ms);
	if (order == 0)
		order = (key->version > rest->version) - (key->version < rest->version);
	return order != 0 ? order : ip_addr_compare(&key->addr, &rest->addr);
}

static int link_name(struct object_index *index, const char *tenant, const char *name, const void *object, int sign)
{
	if (name[0] == '\0')
		return 0;
	char alias[VIP_NAME_BYTES];
	if (vip_name_find_alias(name, alias)) {
		const struct ip_addr id = vip_name_alias_id(alias);
		if (object_index_link(index, &id, object, sign) != 0)
			return ERR_NO_MEMORY;
	}
	const struct ip_addr own = vip_name_id(tenant, name);
	const struct ip_addr any = vip_name_id("", name);
	return object_index_link(index, &own, object, sign) != 0 ? ERR_NO_MEMORY
	                                                         : object_index_link(index, &any, object, sign);
}

static int link_rest(struct pool_index *x, const struct pool_rest *rest, int sign)
{
	for (enum rest_group g = 0; g < REST_GROUPS; g++) {
		const struct rest_key key = {
			{ g, rest->pool, ip_addr_is_v4(&rest->addr), rest->tenant }, rest->until_ms, rest->version, rest->addr
		};
		const uint32_t i = owned_array_seek(&x->rests[g], &key, compare_rest);
		if (sign < 0)
			paged_array_remove(&x->rests[g], i);
		else if (paged_array_insert(&x->rests[g], i, (void *)rest) != 0)
			return ERR_NO_MEMORY;
	}
	return link_name(&x->named_rests, rest->tenant, rest->name, rest, sign);
}

int pool_index_link(struct pool_index *x, enum object_kind kind, const void *object, int sign)
{
	const struct vip_config *vip = object;
	const struct pool *pool = object;
	if (kind == OBJECT_VIP)
		return link_name(&x->named_vips, vip->tenant, vip->name, vip, sign);
	for (uint32_t i = 0; kind == OBJECT_POOL && i < pool->n_ranges; i++)
		if (object_index_link(&x->ranges, &pool->ranges[i].last, pool, sign) != 0)
			return ERR_NO_MEMORY;
	return kind == OBJECT_REST ? link_rest(x, object, sign) : 0;
}

void pool_index_fini(struct pool_index *x)
{
	object_index_fini(&x->ranges);
	object_index_fini(&x->named_vips);
	object_index_fini(&x->named_rests);
	for (enum rest_group g = 0; g < REST_GROUPS; g++)
		paged_array_fini(&x->rests[g]);
}

// Ranges are disjoint, so if the first one that ends in or after `r` misses it, all do.
const struct pool *pool_index_find(const struct pool_index *x, const struct addr_range *r, const struct pool *except)
{
	struct object_walk walk = object_index_at(&x->ranges, &r->first);
	memset(&walk.last, UINT8_MAX, sizeof walk.last);
	const struct pool *pool;
	do
		pool = object_walk_next(&walk);
	while (pool != nullptr && pool == except);
	for (uint32_t i = 0; pool != nullptr && i < pool->n_ranges; i++)
		if (addr_range_overlaps(&pool->ranges[i], r))
			return pool;
	return nullptr;
}

const struct vip_config *pool_index_lookup_vip(const struct pool_index *x, const struct vip_config *like)
{
	const struct ip_addr id = vip_name_id(like->tenant, like->name);
	const struct vip_config *found = nullptr;
	struct object_walk walk = object_index_at(&x->named_vips, &id);
	// Earlier managers have stored names without checking them, so there may be several. All replicas must pick the same.
	for (const struct vip_config *vip; (vip = object_walk_next(&walk)) != nullptr;)
		if (vip_name_compare(vip, like) == 0 && (found == nullptr || ip_addr_compare(&vip->vip, &found->vip) < 0))
			found = vip;
	return found;
}

struct rest_span pool_index_rests(const struct pool_index *x, struct rest_filter filter, uint64_t now_ms)
{
	const struct paged_array *rests = &x->rests[filter.group];
	return (struct rest_span){
		.rests = rests,
		.first = owned_array_seek(rests, &(struct rest_key){ .filter = filter }, compare_rest),
		.first_resting =
			owned_array_seek(rests, &(struct rest_key){ .filter = filter, .until_ms = now_ms + 1 }, compare_rest),
		.end = owned_array_seek(rests, &(struct rest_key){ .filter = filter, .until_ms = UINT64_MAX }, compare_rest),
	};
}
