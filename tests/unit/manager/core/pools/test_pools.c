// Pools in the state machine: their text, rights, limits and cost. tests/property/test_pools.c covers the choice of addresses.
#include "tests/support/suite.h"

#include "common/model/objects/feature.h"
#include "manager/core/machines/lost_server.h"
#include "manager/core/pools/pool_rules.h"
#include "manager/core/state/rules.h"
#include "tests/unit/manager/core/pools/pools.h"

#define SHOP "tenant/shop"
#define ANY4 "0.0.0.0"
#define ACCEPTED(author, change) ck_assert_msg(submit(author, change) == 0, "%s", err.text)
#define REJECTED(author, change, words) \
	ck_assert_msg(submit(author, change) != 0 && strstr(err.text, words) != NULL, "got: %s", err.text)

static void begin_with_shop(const char *ranges, const char *tenant)
{
	begin_with_pool(ranges, tenant, 60);
	ACCEPTED(OPERATOR, grant_of(SHOP, "shop", NULL, "192.0.2.0/24", GRANT_ALL_VERBS));
}

static struct change without_pool(struct change c)
{
	c.vip->pool[0] = '\0';
	return c;
}

static void create_and_delete(uint32_t number, const char *addr)
{
	ACCEPTED(SHOP, named("shop", number, addr));
	ACCEPTED(SHOP, deletion(store_vip(&state.store, 0)->vip));
}

START_TEST(ranges_are_read_or_refused_with_their_cause)
{
	static const char *const good[][2] = {
		{ "192.0.2.240/28", "192.0.2.240-192.0.2.254" },
		{ "192.0.2.0/25", "192.0.2.1-192.0.2.127" },
		{ "192.0.2.255", "192.0.2.255" },
		{ "192.0.2.0-192.0.3.255", "192.0.2.0-192.0.3.255" },
		{ "2001:db8::/64", "2001:db8::1-2001:db8::ffff:ffff:ffff:ffff" },
		{ "2001:db8::100/120", "2001:db8::100-2001:db8::1ff" },
	};
	static const char *const bad[][2] = {
		{ "192.0.2.241/28", "write 192.0.2.240/28" },
		{ "192.0.2.10-19", "both ends in full" },
		{ "192.0.2.9-192.0.2.8", "above its last" },
		{ "192.0.2.9-2001:db8::1", "families" },
		{ "126.0.0.1-128.0.0.1", "loopback" },
		{ "::/0", "cannot be used" },
		{ "223.0.0.1-224.0.0.1", "cannot be used" },
		{ "::1:0:0-2001:db8::", "cannot be used" },
		{ "", "address" },
	};
	char text[ADDR_RANGE_TEXT_BYTES];
	struct addr_range r;
	for (size_t i = 0; i < sizeof good / sizeof *good; i++) {
		ck_assert_int_eq(addr_range_parse(good[i][0], &r, NULL), 0);
		ck_assert_str_eq(addr_range_format(&r, text), good[i][1]);
	}
	for (size_t i = 0; i < sizeof bad / sizeof *bad; i++)
		ck_assert_msg(addr_range_parse(bad[i][0], &r, &err) != 0 && strstr(err.text, bad[i][1]) != NULL, "%s: %s",
		              bad[i][0], err.text);
}
END_TEST

START_TEST(a_selector_needs_all_of_its_terms)
{
	static const struct label labels[] = { { "a.io/env", "prod" }, { "empty", "" } };
	static const char *const matching[] = { "a.io/env=prod", "a.io/env == prod, empty", "empty=", "!x", "x!=1",
		                                    "a.io/env!=dev" };
	static const char *const others[] = { "a.io/env=pro", "empty,x", "x=", "!empty", "a.io/env!=prod" };
	static const char *const bad[] = { "", "a,", "=b", "!a=b", "a in b", "a=b=c" };
	struct selector s;
	for (size_t i = 0; i < sizeof matching / sizeof *matching; i++)
		ck_assert_msg(selector_parse(matching[i], &s, NULL) == 0 && selector_matches(&s, labels, 2), "%s", matching[i]);
	for (size_t i = 0; i < sizeof others / sizeof *others; i++)
		ck_assert_msg(selector_parse(others[i], &s, NULL) == 0 && !selector_matches(&s, labels, 2), "%s", others[i]);
	for (size_t i = 0; i < sizeof bad / sizeof *bad; i++)
		ck_assert_msg(selector_parse(bad[i], &s, NULL) != 0, "%s", bad[i]);
}
END_TEST

START_TEST(a_tenant_gets_no_resting_or_foreign_address_by_naming_it)
{
	begin_with_shop("192.0.2.1-192.0.2.8", NULL);
	REJECTED(SHOP, named("shop", 1, ANY4), "may not use a pool");
	REJECTED(SHOP, without_pool(named("shop", 1, "192.0.2.2")), "reserved for a pool");
	ACCEPTED(OPERATOR, named("bank", 1, ANY4));
	ACCEPTED(OPERATOR, pool_of("p", "192.0.2.1-192.0.2.8,198.51.100.1", "shop", 60));
	REJECTED(OPERATOR, named("bank", 2, ANY4), "may not use a pool");
	ACCEPTED(OPERATOR, named("bank", 1, ANY4));
	REJECTED(SHOP, named("bank", 1, ANY4), "\"bank\" is not granted");
	REJECTED(SHOP, named("shop", 1, "192.0.2.1"), "192.0.2.1 is not granted");
	ACCEPTED(OPERATOR, deletion(addr_of("192.0.2.1")));
	REJECTED(SHOP, named("shop", 1, "192.0.2.1"), "resting for another 60 s");
	REJECTED(SHOP, without_pool(named("shop", 1, "192.0.2.1")), "resting");
	REJECTED(SHOP, named("shop", 1, "192.0.2.9"), "is not in pool");
	REJECTED(SHOP, named("shop", 1, "198.51.100.2"), "198.51.100.2 is not granted");
	ACCEPTED(OPERATOR, without_pool(named("bank", 3, "198.51.100.2")));
	REJECTED(SHOP, named("shop", 1, "198.51.100.2"), "198.51.100.2 is not granted");
	REJECTED(SHOP, pool_of("q", "198.51.100.2", "shop", 0), "role operator");
	struct change heavy = named("shop", 1, ANY4);
	heavy.vip->weight = 9;
	REJECTED(SHOP, heavy, "only an operator");
	ACCEPTED(SHOP, named("shop", 1, "198.51.100.1"));
	cluster_state_fini(&state);
}
END_TEST

START_TEST(a_tenant_cannot_drain_a_pool_by_creating_and_deleting)
{
	begin_with_shop("192.0.2.1-192.0.2.8,2001:db8::/64", "*");
	for (uint32_t i = 0; i < 4; i++)
		create_and_delete(i, ANY4);
	REJECTED(SHOP, named("shop", 9, ANY4), "too few for other tenants; the next rest ends in 60 s");
	REJECTED(SHOP, without_pool(named("shop", 9, "192.0.2.8")), "too few");
	for (uint32_t i = 4; i < LIMIT_RESTS_PER_TENANT; i++)
		create_and_delete(i, "::");
	REJECTED(SHOP, named("shop", 0, "::"), "(1024) are at the limit");
	now_ms += 60000;
	ACCEPTED(OPERATOR,
	         ((struct change){ .key = object_key_of_name(OBJECT_QUOTA, "shop"), .quota = { "shop", { 1 } } }));
	create_and_delete(9, ANY4);
	REJECTED(SHOP, named("shop", 10, ANY4), "count against its quota");
	ACCEPTED(SHOP, named("shop", 9, ANY4));
	REJECTED(SHOP, named("shop", 10, ANY4), "its quota is 1");
	cluster_state_fini(&state);
}
END_TEST

static struct change of_cluster(const char *cluster, uint32_t number, const char *addr)
{
	struct change c = named("shop", number, addr);
	ck_assert(text_format(c.vip->name, sizeof c.vip->name, "%s/default/v%u", cluster, number));
	ck_assert(text_format(c.vip->owner, sizeof c.vip->owner, "kubernetes/%s", cluster));
	return c;
}

static const char *name_at(const char *text)
{
	const struct ip_addr addr = addr_of(text);
	const struct vip_config *vip = store_lookup_vip(&state.store, &addr);
	return vip != NULL ? vip->name : "";
}

START_TEST(a_kubernetes_cluster_reuses_its_own_resting_addresses_last)
{
	begin_with_shop("192.0.2.1-192.0.2.2", "shop");
	ACCEPTED(SHOP, of_cluster("prod", 1, ANY4));
	ACCEPTED(SHOP, deletion(addr_of("192.0.2.1")));
	REJECTED(SHOP, of_cluster("prod", 2, "192.0.2.1"), "resting");
	must_apply(&state, "schema 13");
	REJECTED(SHOP, of_cluster("pro", 2, "192.0.2.1"), "resting");
	ACCEPTED(SHOP, of_cluster("prod", 2, "192.0.2.1"));
	ACCEPTED(SHOP, deletion(addr_of("192.0.2.1")));
	ACCEPTED(SHOP, of_cluster("prod", 3, ANY4));
	ck_assert_str_eq(name_at("192.0.2.2"), "prod/default/v3");
	REJECTED(SHOP, of_cluster("test", 4, ANY4), "no free IPv4 address");
	ACCEPTED(SHOP, of_cluster("prod", 4, ANY4));

	// The rest uses up the quota, so the free addresses are out of reach.
	ACCEPTED(OPERATOR, pool_of("p", "192.0.2.1-192.0.2.8", "shop", 60));
	ACCEPTED(OPERATOR,
	         ((struct change){ .key = object_key_of_name(OBJECT_QUOTA, "shop"), .quota = { "shop", { 2 } } }));
	ACCEPTED(SHOP, deletion(addr_of("192.0.2.2")));
	ACCEPTED(SHOP, of_cluster("prod", 5, ANY4));
	ck_assert_str_eq(name_at("192.0.2.2"), "prod/default/v5");
	cluster_state_fini(&state);
}
END_TEST

static int submit_reserving(struct change c, const char *first, const char *second)
{
	const struct ip_addr addrs[] = { addr_of(first), addr_of(second) };
	struct state_command command = { .terms = { .n_reserved = 2, .reserved = memory_copy(addrs, sizeof addrs) } };
	ck_assert_int_eq(change_list_append(&command.changes, &c), 0);
	return apply(SHOP, &command);
}

START_TEST(a_pool_skips_the_addresses_that_a_command_reserves)
{
	begin_with_shop("192.0.2.1-192.0.2.4", "shop");
	ck_assert_int_eq(submit_reserving(of_cluster("prod", 1, ANY4), "192.0.2.2", "192.0.2.1"), 0);
	ck_assert_str_eq(name_at("192.0.2.1"), "prod/default/v1");
	must_apply(&state, "schema 13");
	ACCEPTED(SHOP, deletion(addr_of("192.0.2.1")));
	ck_assert_int_eq(submit_reserving(of_cluster("prod", 1, ANY4), "192.0.2.2", "192.0.2.1"), 0);
	ck_assert_str_eq(name_at("192.0.2.3"), "prod/default/v1");
	ACCEPTED(SHOP, of_cluster("prod", 2, "192.0.2.4"));
	ck_assert_int_eq(submit_reserving(of_cluster("prod", 3, ANY4), "192.0.2.2", "192.0.2.1"), ERR_LIMIT);
	cluster_state_fini(&state);
}
END_TEST

START_TEST(the_prefix_of_a_vip_is_skipped_at_once)
{
	begin_with_pool("2001:db8::/48", NULL, 60);
	struct change whole = without_pool(named("shop", 1, "2001:db8::"));
	whole.vip->n_endpoints = 0;
	whole.vip->vm = (struct vip_vm){ .dip = addr_of("2001:db8:0:1::"), .as_is = true, .prefix_bits = 64 };
	ACCEPTED(OPERATOR, whole);
	ACCEPTED(OPERATOR, named("shop", 2, "::"));
	ACCEPTED(OPERATOR, deletion(addr_of("2001:db8:0:1::1")));
	cluster_state_fini(&state);
}
END_TEST

START_TEST(pools_are_bounded_and_disjoint)
{
	char name[16];
	char addr[16];
	begin_with_pool("192.0.2.1-192.0.2.8,192.0.2.20", NULL, LIMIT_POOL_REST_S);
	REJECTED(OPERATOR, pool_of("q", "192.0.2.9-192.0.2.30", NULL, 0), "overlaps pool \"p\"");
	REJECTED(OPERATOR, pool_of("q", "192.0.2.9-192.0.2.12,192.0.2.12", NULL, 0), "overlaps 192.0.2.12");
	REJECTED(OPERATOR, pool_of("q", "192.0.2.9", NULL, LIMIT_POOL_REST_S + 1), "rest:");
	struct change wide = pool_of("q", "192.0.2.9-192.0.2.19", NULL, 0);
	for (uint32_t i = 1; i <= LIMIT_POOL_RANGES; i++) {
		(void)text_format(addr, sizeof addr, "10.1.0.%u", i);
		ck_assert_int_eq(pool_parse_ranges(wide.pool, addr, NULL), i < LIMIT_POOL_RANGES ? 0 : ERR_LIMIT);
	}
	ACCEPTED(OPERATOR, wide);
	REJECTED(OPERATOR, pool_of("p", "192.0.2.1-192.0.2.20", NULL, 0), "overlaps pool \"q\"");
	struct change stale = pool_of("p", "192.0.2.1", NULL, 0);
	stale.pool->revision = 1;
	REJECTED(OPERATOR, stale, "somebody else");
	for (uint32_t i = 2; i < LIMIT_POOLS; i++) {
		(void)text_format(name, sizeof name, "p%u", i);
		(void)text_format(addr, sizeof addr, "10.2.%u.1", i);
		ACCEPTED(OPERATOR, pool_of(name, addr, NULL, 0));
	}
	REJECTED(OPERATOR, pool_of("r", "10.3.0.1", NULL, 0), "256 pools");
	cluster_state_fini(&state);
}
END_TEST

START_TEST(with_the_most_vips_a_search_is_a_bisection_and_rests_are_bounded)
{
	struct pool_search q;
	struct ip_addr addr;
	begin_with_pool("2001:db8::/64", NULL, 60);
	const clock_t start = clock();
	for (uint32_t i = 0; i < LIMIT_VIPS; i++)
		ACCEPTED(OPERATOR, named("shop", i, "::"));
	printf("%.1f us for each of %d commands that allocate\n",
	       1e6 * (double)(clock() - start) / CLOCKS_PER_SEC / LIMIT_VIPS, LIMIT_VIPS);
	for (uint32_t i = 0; i < state.store.vips.n; i++) // every other one
		ACCEPTED(OPERATOR, deletion(store_vip(&state.store, i)->vip));
	const struct pool_facts facts = state_index_pool_facts(&state.index, &state.store);
	pool_search_init(&q, &facts, store_lookup_pool(&state.store, "p"), false, now_ms);
	ck_assert(pool_search_next(&q, &addr));
	ck_assert_uint_eq(addr.bytes[14] * 256 + addr.bytes[15], LIMIT_VIPS + 1);
	ck_assert_uint_le(q.n_steps, 18);
	ACCEPTED(OPERATOR, named("bank", 0, "::"));
	while (state.store.vips.n > 0)
		ACCEPTED(OPERATOR, deletion(store_vip(&state.store, 0)->vip));
	ck_assert_uint_eq(usage_of_pool(false).n_resting, LIMIT_RESTS);
	addr = addr_of("2001:db8::1");
	ck_assert_ptr_null(store_lookup_rest(&state.store, &addr));
	cluster_state_fini(&state);
}
END_TEST

START_TEST(the_replay_refuses_a_name_that_came_too_early)
{
	ck_assert_int_eq(cluster_state_init(&state), 0);
	now_ms = TEST_TIME_MS;
	must_apply(&state, "schema 8 ; cluster 7");
	REJECTED(OPERATOR, named("shop", 1, ANY4), "finalize");
	cluster_state_fini(&state);
}
END_TEST

START_TEST(advertisements_follow_a_replaced_server)
{
	struct change_list changes = { 0 };
	struct advertisement a = { .by = ADVERTISE_BGP, .n_muxes = 2 };
	a.muxes = memory_copy((struct listed_name[]){ { "a-long-name" }, { "b" } }, 2 * sizeof *a.muxes);
	struct change put = pool_of("p", "192.0.2.0/28", NULL, 0);
	put.pool->advertisements = memory_copy(&a, sizeof a);
	put.pool->n_advertisements = 1;
	begin_with_pool("192.0.2.0/28", NULL, 0);
	must_apply(&state, "schema 15");
	ck_assert_int_eq(submit(OPERATOR, put), 0);
	ck_assert_int_eq(lost_server_move_preferences(&state.store, "a-long-name", (char[NAME_BYTES]){ "c" }, &changes), 0);
	ck_assert_uint_eq(changes.n, 1);
	ck_assert_int_eq(apply(OPERATOR, &(struct state_command){ .changes = changes }), 0);
	const struct advertisement *moved = store_lookup_pool(&state.store, "p")->advertisements;
	ck_assert(advertisement_has_mux(moved, "b") && advertisement_has_mux(moved, "c"));
	cluster_state_fini(&state);
}

// Creates VIPs of a tenant until one is refused, and returns their number.
static uint32_t take_all(const char *tenant)
{
	static uint32_t number;
	char author[IDENTITY_TEXT_BYTES];
	ck_assert(text_format(author, sizeof author, "tenant/%s", tenant));
	uint32_t n = 0;
	while (submit(author, named(tenant, number++, ANY4)) == 0)
		n++;
	return n;
}

static void begin_with_32_addresses(const char *schema, bool has_blog)
{
	begin_with_shop("192.0.2.1-192.0.2.32", GRANT_ALL_TENANTS);
	must_apply(&state, schema);
	if (has_blog)
		ACCEPTED(OPERATOR, grant_of("tenant/blog", "blog", nullptr, nullptr, GRANT_ALL_VERBS));
}

START_TEST(a_pool_keeps_the_share_of_each_tenant_until_it_is_used)
{
	begin_with_32_addresses("schema 17", true);
	ACCEPTED(SHOP, named("shop", 1000, ANY4));
	ck_assert_uint_eq(take_all("shop"), 27);
	ck_assert(strstr(err.text, "tenant set --max-vips") != nullptr);
	ACCEPTED(SHOP, deletion(addr_of("192.0.2.1")));
	ck_assert_uint_eq(take_all("shop"), 0);
	ACCEPTED(SHOP, named("shop", 1000, ANY4));
	ck_assert_uint_eq(take_all("blog"), 4);
	cluster_state_fini(&state);
}
END_TEST

START_TEST(a_share_binds_no_single_tenant_no_old_log_and_no_operator)
{
	for (int i = 0; i < 2; i++) {
		begin_with_32_addresses(i == 0 ? "schema 17" : "schema 16", i == 1);
		ck_assert_uint_eq(take_all("shop"), 32);
		cluster_state_fini(&state);
	}
	begin_with_32_addresses("schema 17", true);
	ck_assert_uint_eq(take_all("shop"), 28);
	ACCEPTED(OPERATOR, named("shop", 1000, ANY4));
	ACCEPTED(SHOP, named("shop", 1000, ANY4));
	const struct quota quota = { .tenant = "shop", .most[QUOTA_VIPS] = 31 };
	ACCEPTED(OPERATOR, ((struct change){ .key = object_key_of(OBJECT_QUOTA, &quota), .quota = quota }));
	ck_assert_uint_eq(take_all("shop"), 2);
	cluster_state_fini(&state);
}
END_TEST

SUITE_MAIN("pools", a_pool_keeps_the_share_of_each_tenant_until_it_is_used,
           a_share_binds_no_single_tenant_no_old_log_and_no_operator, advertisements_follow_a_replaced_server,
           ranges_are_read_or_refused_with_their_cause, a_selector_needs_all_of_its_terms,
           a_tenant_gets_no_resting_or_foreign_address_by_naming_it,
           a_kubernetes_cluster_reuses_its_own_resting_addresses_last,
           a_pool_skips_the_addresses_that_a_command_reserves, a_tenant_cannot_drain_a_pool_by_creating_and_deleting,
           the_prefix_of_a_vip_is_skipped_at_once, pools_are_bounded_and_disjoint,
           with_the_most_vips_a_search_is_a_bisection_and_rests_are_bounded,
           the_replay_refuses_a_name_that_came_too_early)
