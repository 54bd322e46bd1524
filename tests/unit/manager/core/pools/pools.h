// Commands about pools and named VIPs, for the state of authors.h.
#pragma once

#include "manager/core/pools/pool_search.h"
#include "tests/unit/manager/core/trust/grants.h"

#define OPERATOR "operator/alice"

// Finishes the changes. No time passes.
static inline int submit_all(const char *author, struct change *changes, uint32_t n)
{
	struct state_command command = { 0 };
	for (uint32_t i = 0; i < n; i++)
		ck_assert_int_eq(change_list_append(&command.changes, &changes[i]), 0);
	now_ms -= 1000;
	return apply(author, &command);
}

static inline int submit(const char *author, struct change c)
{
	return submit_all(author, &c, 1);
}

// `tenant` may be NULL.
static inline struct change pool_of(const char *name, const char *ranges, const char *tenant, uint32_t rest_s)
{
	struct pool *pool = memory_array(1, sizeof *pool);
	pool->rest_s = rest_s;
	pool->tenants = memory_array(1, sizeof *pool->tenants);
	pool->n_tenants = tenant != NULL && text_copy(pool->tenants[0].name, NAME_BYTES, tenant);
	ck_assert(text_copy(pool->name, NAME_BYTES, name));
	ck_assert_int_eq(pool_parse_ranges(pool, ranges, NULL), 0);
	return (struct change){ .key = object_key_of(OBJECT_POOL, pool), .pool = pool };
}

// The VIP "vN" of pool "p", with an endpoint that has no DIP. "0.0.0.0" and "::" ask for an address.
static inline struct change named(const char *tenant, uint32_t number, const char *addr)
{
	struct vip_config *vip = memory_array(1, sizeof *vip);
	*vip = (struct vip_config){
		.vip = addr_of(addr), .pool = "p", .n_endpoints = 1, .endpoints = memory_array(1, sizeof *vip->endpoints)
	};
	vip->endpoints[0] = (struct endpoint){ .name = "web", .protocol = 6, .port = 80 };
	ck_assert(text_copy(vip->tenant, NAME_BYTES, tenant) && text_format(vip->name, sizeof vip->name, "v%u", number));
	return (struct change){ .key = object_key_of(OBJECT_VIP, vip), .vip = vip };
}

static inline struct change deletion(struct ip_addr addr)
{
	return (struct change){ .key = object_key_of_addr(OBJECT_VIP, &addr), .is_delete = true };
}

static inline struct pool_usage usage_of_pool(bool is_v4)
{
	const struct pool_facts facts = state_index_pool_facts(&state.index, &state.store);
	return pool_usage_of(&facts, store_lookup_pool(&state.store, "p"), is_v4, now_ms);
}

static inline void begin_with_pool(const char *ranges, const char *tenant, uint32_t rest_s)
{
	ck_assert_int_eq(cluster_state_init(&state), 0);
	now_ms = TEST_TIME_MS;
	must_apply(&state, "schema 9 ; cluster 7");
	ck_assert_int_eq(submit(OPERATOR, pool_of("p", ranges, tenant, rest_s)), 0);
}
