// Queries against the whole state as the same reader sees it, and what they cost in a large cluster.
#include "common/base/check.h"
#include "manager/core/queries/query_answer.h"
#include "manager/core/queries/query_keys.h"
#include "manager/core/state/dirty_vips.h"
#include "tests/support/cloud.h"
#include "tests/support/seed.h"
#include "tests/unit/manager/core/trust/owners.h"

#define WITH_ALL (WITH_HISTORY | WITH_DIPS | WITH_POLICY | WITH_GROUPS | WITH_HOST)

struct cost {
	uint32_t n_pages;
	uint32_t n_private;
	uint32_t n_found;
	uint32_t n_objects;
	size_t n_bytes;
	uint32_t work;
};

static struct store got;

// Adds a page to `got`. False: it was the last.
static bool get_page(const char *reader, struct query *q, struct cost *cost)
{
	const struct identity who = identity_of(reader);
	struct query_answer a;
	CHECK(query_answer(&state, &who, q, &a, &err) == 0 && a.work < QUERY_PAGE_WORK + 1000);
	cost->n_pages++;
	cost->n_private += a.is_private;
	cost->n_found += a.page.n_found;
	cost->n_objects += a.objects.n;
	cost->work += a.work;
	for (uint32_t i = 0; i < a.objects.n; i++)
		cost->n_bytes += change_encoded_bytes(&a.objects.items[i]);
	CHECK(store_apply_update(&got, &a.objects, false, 1) == 0);
	change_list_fini(&a.objects);
	q->from = a.page.next;
	return a.page.has_next;
}

static struct cost get_more(const char *reader, struct query q)
{
	struct cost cost = { 0 };
	while (get_page(reader, &q, &cost))
		continue;
	return cost;
}

static struct cost get(const char *reader, struct query q)
{
	store_fini(&got);
	return get_more(reader, q);
}

static void end(void)
{
	store_fini(&got);
	cluster_state_fini(&state);
}

static struct cloud begin_cloud(uint32_t n_hosts, bool has_ip6)
{
	struct cloud cloud = cloud_default(n_hosts);
	struct state_command command = { 0 };
	cloud.has_ip6 = cloud.has_vias = has_ip6;
	cloud.has_snat = false;
	now_ms = TEST_TIME_MS;
	ck_assert_int_eq(cluster_state_init(&state), 0);
	must_apply(&state, "schema 6");
	must_apply(&state, "cluster 7");
	for (uint32_t cursor = 0; cloud_next(&cloud, &cursor, 500, &command.changes); command = (struct state_command){ 0 })
		ALLOWED(apply("", &command));
	return cloud;
}

// ---- against the whole state ----

// Many are refused, which is fine.
static void change_at_random(unsigned *seed)
{
	char text[200];
	char dip[16];
	const char *tenant = rand_r(seed) % 3 != 0 ? "shop" : "bank";
	const int d = rand_r(seed) % 3;
	const int v = 10 + rand_r(seed) % 3;
	const int host = 1 + rand_r(seed) % 2;
	const char *sign = rand_r(seed) % 4 != 0 ? "-" : "";
	struct vip_config *whole;
	(void)text_format(dip, sizeof dip, "10.1.%d.11", d);
	const struct dip_info *info = store_lookup_dip(&state.store, ADDR(dip));
	switch (rand_r(seed) % 14) {
	case 0:
		(void)text_format(text, sizeof text, "vip 203.0.113.%d %s web tcp 80 probe=80 %s:80", v, tenant, dip);
		break;
	case 1: (void)text_format(text, sizeof text, "%sdrain %s", sign, dip); break;
	case 2: (void)text_format(text, sizeof text, "%sunhealthy %s 203.0.113.%d tcp 80", sign, dip, v); break;
	case 3: (void)text_format(text, sizeof text, "%sunhealthy %s", sign, dip); break;
	case 4: (void)text_format(text, sizeof text, "%sgone host%d", sign, host); break;
	case 5: (void)text_format(text, sizeof text, "%sblackhole 203.0.113.%d", sign, v); break;
	case 6: (void)text_format(text, sizeof text, host == 1 ? "-dip 10.1.%d.11" : "-vip 203.0.113.1%d", d); break;
	case 7: (void)put(OPERATOR, test_put_policy(dip, tenant, host == 1 ? "web" : "")); return;
	case 8:
		if (info != NULL)
			(void)put(OPERATOR, change_of_step(info, info->host, MOVE_STOP));
		return;
	case 9:
		whole = test_empty_vip("203.0.113.12");
		whole->vm.dip = addr_of(dip);
		(void)text_copy(whole->tenant, sizeof whole->tenant, tenant);
		(void)put(OPERATOR, test_put_vip(whole));
		return;
	case 10:
		(void)text_format(text, sizeof text, "vip 203.0.113.%d %s web tcp 80 " DIP ":80 %s:80", v, tenant,
		                  d == 1 ? "10.1.2.11" : dip);
		break;
	default: (void)text_format(text, sizeof text, "dip %s host%d vm%d if%d 02:00:00:00:00:0%d", dip, host, d, d, d);
	}
	(void)say("", text);
}

static void check_reader(const char *reader)
{
	static const enum object_kind kinds[] = { OBJECT_VIP,       OBJECT_DIP,  OBJECT_GROUP,   OBJECT_HOST,
		                                      OBJECT_HOST_GONE, OBJECT_MUX,  OBJECT_MANAGER, OBJECT_GRANT,
		                                      OBJECT_STANDING,  OBJECT_QUOTA };
	const struct identity who = identity_of(reader);
	const struct sight sight = sight_of(&state, &who);
	struct ip_addr dips[] = { addr_of("10.1.2.11"), addr_of("10.1.0.11"), addr_of(DIP) };
	struct change_list all;
	struct store seen;
	store_init(&seen);
	CHECK(store_get_all(&state.store, &all) == 0);
	sight_filter_objects(&sight, true, &all);
	CHECK(store_apply_update(&seen, &all, false, 1) == 0);
	change_list_fini(&all);
	get(reader, (struct query){ .kind = OBJECT_DIP, .by = QUERY_KEY, .n_addrs = 3, .addrs = dips });
	for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++) {
		const struct cost cost = get_more(reader, (struct query){ .kind = kinds[i], .with = WITH_ALL, .limit = 2 });
		CHECK(cost.n_found == (kinds[i] == OBJECT_DIP ? store_n_addresses(&seen) : store_objects(&seen, kinds[i])->n));
	}
	ck_assert_msg(store_equal(&got, &seen), "%s", reader);

	uint32_t n = 0;
	for (uint32_t i = 0; i < seen.policies.n; i++)
		n += strcmp(store_policy(&seen, i)->tenant, "bank") == 0;
	CHECK(get(reader, query_name(OBJECT_DIP, QUERY_TENANT, "bank", 0)).n_found == n);

	get(reader, (struct query){ .kind = OBJECT_VIP, .by = QUERY_TROUBLE });
	for (uint32_t i = 0; i < seen.vips.n; i++)
		CHECK((store_lookup_vip(&got, &store_vip(&seen, i)->vip) == NULL) ==
		      vip_is_healthy(&state.store, store_vip(&seen, i)));
	store_fini(&seen);
}

START_TEST(queries_show_each_reader_what_the_whole_state_does)
{
	static const char *const readers[] = { SHOP, OPERATOR, BANK, "tenant/none", "placer/all", "placer/shop" };
	unsigned seed = test_seed();
	begin("schema 6");
	must_apply(&state, "mux mux1 10.0.0.31 ; mux mux10 10.0.0.32 ; mux mux1- 10.0.0.33 ; muxdrain mux1");
	ALLOWED(put(OPERATOR, grant_of("placer/shop", "shop", NULL, NULL, 0)));
	for (int i = 0; i < 1500; i++) {
		change_at_random(&seed);
		check_reader(readers[i % 6]);
	}
	end();
}
END_TEST

START_TEST(a_prefix_finds_the_addresses_whose_text_begins_with_it)
{
	static const char *const prefixes[] = { "",  "1",       "10.64.1",    "10.64.1.2", "10.64.0.255", "10.65",
		                                    "f", "fd00:2:", "fd00:2::1f", "fd00:2:0",  "fd00:3",      "x" };
	char text[IP_ADDR_TEXT_BYTES];
	begin_cloud(24, true);
	must_apply(&state, "dip fd00:2:0:1::1 host00000 x x 02:ff:00:00:00:01 via=10.190.0.1");
	for (size_t k = 0; k < sizeof prefixes / sizeof *prefixes; k++) {
		uint32_t n = 0;
		for (uint32_t i = 0; i < state.store.dips.n; i++)
			n += strncmp(ip_addr_format(&store_dip(&state.store, i)->dip, text), prefixes[k], strlen(prefixes[k])) == 0;
		ck_assert_uint_eq(get(OPERATOR, query_name(OBJECT_DIP, QUERY_PREFIX, prefixes[k], 0)).n_found, n);
	}
	ck_assert_uint_lt(get(OPERATOR, query_name(OBJECT_DIP, QUERY_PREFIX, "10.65", 0)).work, 32);
	ck_assert_uint_eq(get(OPERATOR, query_name(OBJECT_HOST, QUERY_PREFIX, "host0001", 0)).n_found, 10);
	ck_assert_uint_eq(get(OPERATOR, query_addr(OBJECT_DIP, QUERY_KEY, ADDR("10.190.0.1"), 0)).n_found, 1);
	end();
}
END_TEST

START_TEST(a_selector_that_does_not_fit_is_refused)
{
	const struct identity who = identity_of(OPERATOR);
	const struct query queries[] = { { .kind = OBJECT_KEYS },
		                             { .kind = 1000 },
		                             { .kind = OBJECT_MUX, .by = QUERY_VM },
		                             { .kind = OBJECT_VIP, .by = 64 },
		                             { .kind = OBJECT_VIP, .by = QUERY_DIP } };
	struct query_answer a;
	begin("schema 6");
	for (size_t i = 0; i < sizeof queries / sizeof *queries; i++)
		REFUSED(query_answer(&state, &who, &queries[i], &a, &err), ERR_INVALID, "selector");
	end();
}
END_TEST

// ---- in a cloud ----

enum { N_COSTS = 10 };

static void measure(uint32_t n_hosts, struct cost costs[N_COSTS])
{
	const struct ip_addr vip = cloud_vip(3, false);
	const struct ip_addr dip = cloud_dip(33, false);
	const struct ip_addr group = security_group_id("tenant00001", "servers");
	const struct query troubled = { .kind = OBJECT_VIP, .by = QUERY_TROUBLE, .with = WITH_DIPS };
	const struct query queries[N_COSTS - 1] = {
		query_addr(OBJECT_VIP, QUERY_KEY, &vip, WITH_HISTORY | WITH_DIPS),
		query_addr(OBJECT_VIP, QUERY_DIP, &dip, 0),
		query_name(OBJECT_VIP, QUERY_TENANT, "tenant00001", 0),
		query_addr(OBJECT_DIP, QUERY_KEY, &dip, WITH_ALL),
		query_addr(OBJECT_DIP, QUERY_GROUP, &group, WITH_POLICY),
		query_name(OBJECT_DIP, QUERY_HOST, "host00002", 0),
		query_name(OBJECT_DIP, QUERY_VM, "vm0000033", 0),
		query_name(OBJECT_HOST, QUERY_KEY, "host00002", 0),
		troubled,
	};
	begin_cloud(n_hosts, false);
	ALLOWED(put(OPERATOR, grant_of(SHOP, "tenant00001", NULL, NULL, GRANT_ALL_VERBS)));
	ck_assert_uint_eq(get(OPERATOR, troubled).n_found, 0); // the first one judges all VIPs
	must_apply(&state, "drain 10.64.0.5");
	for (int i = 0; i < N_COSTS - 1; i++)
		costs[i] = get(OPERATOR, queries[i]);
	costs[N_COSTS - 1] = get(SHOP, query_all(OBJECT_DIP, 0));
	end();
}

START_TEST(a_query_about_one_thing_costs_the_same_in_a_large_cluster)
{
	struct cost small[N_COSTS];
	struct cost large[N_COSTS];
	measure(10, small);
	measure(200, large);
	for (int i = 0; i < N_COSTS; i++) {
		ck_assert_msg(small[i].n_found > 0 && large[i].n_pages == 1, "query %d", i);
		ck_assert_uint_eq(large[i].n_objects, small[i].n_objects);
		ck_assert_uint_eq(large[i].n_bytes, small[i].n_bytes);
		ck_assert_uint_eq(large[i].work, small[i].work);
	}
}
END_TEST

START_TEST(pages_miss_no_dip_while_vms_stop_and_go)
{
	const struct cloud cloud = begin_cloud(200, false);
	struct query q = query_all(OBJECT_DIP, WITH_POLICY);
	struct cost cost = { 0 };
	while (get_page(OPERATOR, &q, &cost)) {
		struct state_command command = { 0 };
		cloud_add_event(&cloud, cloud_vm(&cloud, cost.n_found - 1), CLOUD_DETACH, &command.changes);
		cloud_add_event(&cloud, cloud_vm(&cloud, cost.n_found), CLOUD_STOP, &command.changes);
		ALLOWED(apply(OPERATOR, &command));
	}
	ck_assert_uint_gt(cost.n_pages, 3);
	ck_assert_uint_eq(cost.n_found, cloud_n_vms(&cloud));
	ck_assert_uint_eq(store_n_addresses(&got), cloud_n_vms(&cloud));
	end();
}
END_TEST

START_TEST(a_cursor_tells_nothing_of_objects_that_the_reader_may_not_see)
{
	begin_cloud(200, false);
	// Both must search the cluster: the prefix has more DIPs than QUERY_OWN_MAX.
	for (int i = 0; i < 2; i++) {
		const char *reader = i == 0 ? "placer/shop" : SHOP;
		ALLOWED(put(OPERATOR, grant_of(reader, "tenant00050", "10.64.0.0/16", NULL, i == 0 ? 0 : GRANT_ALL_VERBS)));
		struct query q = query_all(OBJECT_DIP, 0);
		struct cost cost = { 0 };
		const struct ip_addr behind_own = cloud_dip(51 * 50, false);
		for (uint32_t n_private = 0; get_page(reader, &q, &cost); n_private = cost.n_private)
			ck_assert(cost.n_private > n_private || ip_addr_equal(&q.from.addr, &behind_own));
		ck_assert_uint_gt(cost.n_private, 0);
		ck_assert_uint_eq(cost.n_found, 50);
	}
	end();
}
END_TEST

SUITE_MAIN("queries", queries_show_each_reader_what_the_whole_state_does,
           a_prefix_finds_the_addresses_whose_text_begins_with_it, a_selector_that_does_not_fit_is_refused,
           a_query_about_one_thing_costs_the_same_in_a_large_cluster, pages_miss_no_dip_while_vms_stop_and_go,
           a_cursor_tells_nothing_of_objects_that_the_reader_may_not_see)
