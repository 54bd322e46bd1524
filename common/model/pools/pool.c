#include "common/model/pools/pool.h"

#include <stdlib.h>

#include "common/base/hash.h"
#include "common/base/list_reader.h"
#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/base/sorted.h"
#include "common/model/field_rows.h"
#include "common/model/pools/advertisement_rules.h"

static const struct field range_fields[] = {
	{ .type = FIELD_ADDR, AT(addr_range, first), .is_required = true },
	{ .type = FIELD_ADDR, AT(addr_range, last), .is_required = true },
};
static const struct record range_record = { "a range", RECORD(range_fields) };

static const struct field tenant_fields[] = { { .type = FIELD_TEXT, AT(grant_tenant, name) } };
static const struct record tenant_record = { "a tenant", RECORD(tenant_fields) };

static const struct field usage_fields[] = {
	{ NUMBER(pool_usage, n_addrs) }, { NUMBER(pool_usage, n_used) },       { NUMBER(pool_usage, n_resting) },
	{ NUMBER(pool_usage, n_free) },  { NUMBER(pool_usage, next_free_ms) },
};
static const struct record usage_record = { "a pool's usage", RECORD(usage_fields) };

#define ADVERTISEMENTS \
	LIST(FIELD_LIST, pool, advertisements), .most = LIMIT_ADVERTISEMENTS, .record = &advertisement_record

static const struct field announce_fields[] = {
	{ "announce", ADVERTISEMENTS, .unit = "advertisement",
	  .text = "how and where the muxes announce the pool's addresses",
	  .if_null = "it limits no announcements; if that is intended, omit it" },
};
const struct record pool_announce_record = { "a pool", RECORD(announce_fields) };

static const struct field pool_fields[] = {
	{ .type = FIELD_TEXT, AT(pool, name) },
	{ LIST(FIELD_LIST, pool, ranges), .most = LIMIT_POOL_RANGES, .is_closed = true, .record = &range_record },
	{ LIST(FIELD_LIST, pool, tenants), .most = LIMIT_POOL_TENANTS, .is_closed = true, .record = &tenant_record },
	{ NUMBER(pool, rest_s) },
	{ NUMBER(pool, revision) },
	{ .type = FIELD_BLOCK, AS("usage4", pool, usage[0]), .record = &usage_record },
	{ .type = FIELD_BLOCK, AS("usage6", pool, usage[1]), .record = &usage_record },
	{ ADVERTISEMENTS, .is_closed = true },
	{ UNKNOWN(pool) },
};
const struct record pool_record = { "a pool", RECORD(pool_fields) };

static const struct field rest_fields[] = {
	{ .type = FIELD_ADDR, AS("address", pool_rest, addr), .is_required = true },
	{ .type = FIELD_TEXT, AT(pool_rest, pool) },
	{ .type = FIELD_TEXT, AT(pool_rest, tenant) },
	{ .type = FIELD_TEXT, AT(pool_rest, name) },
	{ NUMBER(pool_rest, until_ms) },
	{ NUMBER(pool_rest, version) },
	{ UNKNOWN(pool_rest) },
};
const struct record pool_rest_record = { "a rest", RECORD(rest_fields) };

static int refuse_range_count(struct error *err)
{
	return error_set(err, ERR_LIMIT, "a pool has 1 to %d prefixes, ranges and single addresses", LIMIT_POOL_RANGES);
}

int pool_parse_ranges(struct pool *pool, const char *text, struct error *err)
{
	if (list_check_complete(text, err) != 0)
		return ERR_INVALID;
	for (struct list_reader l = { .rest = text, .has_ranges = true }; list_next(&l);) {
		if (pool->n_ranges == LIMIT_POOL_RANGES)
			return refuse_range_count(err);
		struct addr_range *ranges = memory_resize(pool->ranges, pool->n_ranges + 1, sizeof *ranges);
		if (ranges == nullptr)
			return error_set(err, ERR_NO_MEMORY, "out of memory");
		pool->ranges = ranges;
		TRY(addr_range_parse(l.item, &ranges[pool->n_ranges], err));
		pool->n_ranges++;
	}
	return 0;
}

static int validate_ranges(struct pool *pool, struct error *err)
{
	if (pool->n_ranges == 0 || pool->n_ranges > LIMIT_POOL_RANGES)
		return refuse_range_count(err);
	qsort(pool->ranges, pool->n_ranges, sizeof *pool->ranges, ip_addr_compare_items);
	for (uint32_t i = 0; i < pool->n_ranges; i++) {
		const struct addr_range *r = &pool->ranges[i];
		TRY(addr_range_check(r, err));
		if (i > 0 && addr_range_overlaps(r - 1, r))
			return error_set(err, ERR_INVALID, "%s overlaps %s", ADDR_RANGE_TEXT(r - 1), ADDR_RANGE_TEXT(r));
	}
	return 0;
}

static int compare_tenants(const void *a, const void *b)
{
	return strcmp(a, b);
}

static int validate_tenants(struct pool *pool, struct error *err)
{
	if (pool->n_tenants > LIMIT_POOL_TENANTS)
		return error_set(err, ERR_LIMIT, "tenants: at most %d, got %u", LIMIT_POOL_TENANTS, pool->n_tenants);
	if (pool->n_tenants > 1)
		qsort(pool->tenants, pool->n_tenants, sizeof *pool->tenants, compare_tenants);
	for (uint32_t i = 0; i < pool->n_tenants; i++) {
		const char *name = pool->tenants[i].name;
		if (!text_is_name(name) && strcmp(name, GRANT_ALL_TENANTS) != 0)
			return error_set(err, ERR_INVALID, "tenants: must be names, or \"*\" for all, got \"%s\"", name);
	}
	return 0;
}

int pool_validate(struct pool *pool, struct error *err)
{
	memset(pool->usage, 0, sizeof pool->usage);
	if (!text_is_name(pool->name))
		return error_set(err, ERR_INVALID, "name: must be 1 to 63 characters from A-Z a-z 0-9 . _ -");
	if (pool->rest_s > LIMIT_POOL_REST_S)
		return error_set(err, ERR_INVALID, "rest: must be at most %u s, got %u", LIMIT_POOL_REST_S, pool->rest_s);
	if (validate_ranges(pool, err) != 0)
		return error_prefix(err, "addresses: ");
	TRY(advertisements_validate(pool->advertisements, pool->n_advertisements, err));
	return validate_tenants(pool, err);
}

uint64_t pool_hash(const void *object)
{
	const struct pool *pool = object;
	uint64_t hash = 0;
	hash_add_number(&hash, pool->rest_s);
	for (uint32_t i = 0; i < pool->n_ranges; i++) {
		hash = hash_bytes(&pool->ranges[i].first, sizeof(struct ip_addr), hash);
		hash = hash_bytes(&pool->ranges[i].last, sizeof(struct ip_addr), hash);
	}
	for (uint32_t i = 0; i < pool->n_tenants; i++)
		hash_add_text(&hash, pool->tenants[i].name);
	for (uint32_t i = 0; i < pool->n_advertisements; i++)
		advertisement_add_to_hash(&hash, &pool->advertisements[i]);
	return hash;
}

bool pool_has_addr(const struct pool *pool, const struct ip_addr *addr)
{
	for (uint32_t i = 0; pool != nullptr && i < pool->n_ranges; i++)
		if (addr_range_overlaps(&pool->ranges[i], &(struct addr_range){ *addr, *addr }))
			return true;
	return false;
}

bool pool_lists_tenant(const struct pool *pool, const char *tenant)
{
	// "*" sorts before all names.
	return pool->n_tenants > 0 &&
	       (strcmp(pool->tenants[0].name, GRANT_ALL_TENANTS) == 0 ||
	        sorted_lookup(tenant, pool->tenants, pool->n_tenants, sizeof *pool->tenants, compare_tenants) != nullptr);
}
