// Finds pools by address, VIPs and rests by name, and rests by their end. It is a part of state_index.h, and borrows the store's objects.
// All 0 is an empty index. Each lookup costs O(log n).
#pragma once

#include "common/model/objects/store.h"
#include "manager/core/index/object_index.h"

// Which rests belong together.
enum rest_group {
	RESTS_OF_CLUSTER,
	RESTS_OF_POOL, // and of one family
	RESTS_OF_TENANT,
	RESTS_OF_TENANT_IN_POOL, // and of one family
	REST_GROUPS,
};

struct pool_index {
	struct object_index ranges; // struct pool, by the last address of each range
	struct object_index named_vips; // by vip_name_id, with and without the tenant, and by vip_name_alias_id
	struct object_index named_rests; // likewise
	struct paged_array rests[REST_GROUPS]; // by group, end, version and address
};

// The rests of one group by their ends, as positions in `rests`. Those before `first_resting` are over.
struct rest_span {
	const struct paged_array *rests;
	uint32_t first;
	uint32_t first_resting;
	uint32_t end;
};

void pool_index_fini(struct pool_index *x);

// Adds (sign 1) or removes (sign -1) a VIP, a pool or a rest, and ignores objects of other kinds.
// Returns ERR_NO_MEMORY if out of memory.
NODISCARD int pool_index_link(struct pool_index *x, enum object_kind kind, const void *object, int sign);

// Returns the pool that has the lowest pooled address of the range, or NULL if no pool overlaps the range. It skips the
// pool `except`, which may be NULL.
const struct pool *pool_index_find(const struct pool_index *x, const struct addr_range *r, const struct pool *except);

// Returns the VIP that has the tenant, name and family of `like`, or NULL if there is none.
const struct vip_config *pool_index_lookup_vip(const struct pool_index *x, const struct vip_config *like);

// The group ignores the arguments that it does not name.
struct rest_filter {
	enum rest_group group;
	const char *pool;
	bool is_v4;
	const char *tenant;
};
// Returns the span of the rests that match the filter, divided at `now_ms` into those that are over and the others.
struct rest_span pool_index_rests(const struct pool_index *x, struct rest_filter filter, uint64_t now_ms);

static inline const struct pool_rest *rest_span_at(const struct rest_span *span, uint32_t i)
{
	return store_at(span->rests, i);
}

static inline uint32_t rest_span_n_resting(const struct rest_span *span)
{
	return span->end - span->first_resting;
}
