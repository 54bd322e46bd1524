// The reading operations against a real manager: their pages against a model, and what they fetch.
#include "tests/support/suite.h"

#include <stdlib.h>

#include "common/base/check.h"
#include "common/model/limits.h"
#include "common/tls/credentials.h"
#include "manager/clients/api/plan/edit.h"
#include "manager/clients/api/table/operations.h"
#include "manager/clients/documents/vip_json.h"
#include "tests/support/cloud.h"
#include "tests/support/seed.h"
#include "tests/support/test_pki.h"
#include "tests/unit/manager/cluster.h"
#include "tests/unit/manager/ctl.h"
#include "tests/unit/manager/objects.h"

static struct cluster cluster;
static struct cloud cloud;
static struct api_call call;
static json_t *kept; // until the test ends

static json_t *keep(json_t *value)
{
	CHECK(json_array_append_new(kept, value) == 0);
	return value;
}

#define JSON(...) keep(json_pack(__VA_ARGS__))

static json_t *run(const char *name, json_t *args)
{
	json_t *result;
	call = (struct api_call){ .client = cluster.client };
	ck_assert_msg(operation_run(operation_lookup(name), &call, args, &result) == 0, "%s: %s", name, call.err.text);
	return keep(result);
}

static json_t *items_of(const char *name, json_t *args)
{
	return json_object_get(run(name, args), "items");
}

// Only the last page may be short.
static json_t *walk(const char *name, json_t *filters, uint32_t limit)
{
	json_t *all = JSON("[]");
	json_t *args = JSON("{s:i}", "limit", (int)limit);
	json_object_update(args, filters);
	do {
		const json_t *page = run(name, args);
		const size_t n = json_array_size(json_object_get(page, "items"));
		ck_assert(json_given(page, "next") != NULL ? n == limit : n <= limit);
		json_array_extend(all, json_object_get(page, "items"));
		json_object_set(args, "cursor", json_object_get(page, "next"));
	} while (json_given(args, "cursor") != NULL);
	return all;
}

static uint64_t counter(const char *name)
{
	static struct cluster_reply reply;
	ck_assert(cluster_ask(&cluster, 0, &reply));
	return counter_value(reply.counters, reply.n_counters, name, UINT64_MAX);
}

static uint64_t cost_of(const char *counter_name, const char *name, json_t *args)
{
	const uint64_t before = counter(counter_name);
	run(name, args);
	return counter(counter_name) - before;
}

static uint64_t submit(struct change_list *changes)
{
	struct error err = { 0 };
	uint64_t version = 0;
	bool is_unchanged;
	ck_assert_msg(client_submit(cluster.client, changes, &(struct command_terms){ .takes_over = true }, &version,
	                            &is_unchanged, &err) == 0,
	              "%s", err.text);
	change_list_fini(changes);
	return version;
}

static void append_vip(struct change_list *changes, json_t *document)
{
	struct error err = { 0 };
	struct change put = { 0 };
	ck_assert_msg(vip_json_read(document, "", &put.vip, &err) == 0, "%s", err.text);
	put.key = object_key_of(OBJECT_VIP, put.vip);
	CHECK(change_list_append(changes, &put) == 0);
}

// VIP i is called app-i, and has the label tier=i%3 and the owner tool(i%2). A tenant has five.
static void begin(uint32_t n_hosts, bool has_snat)
{
	struct change_list changes = { 0 };
	kept = json_array();
	cloud = cloud_default(n_hosts);
	cloud.vms_per_host = cloud.vms_per_tenant = 10;
	cloud.vms_per_vip = 2;
	cloud.has_snat = has_snat;
	cloud.has_prefixes = false;
	cluster_begin(&cluster, 1);
	cluster_leader(&cluster);
	setenv("ANANTA_MANAGERS", cluster.managers[0].api, 1);
	CHECK_RUN("ctl cluster finalize", 0, "");
	for (uint32_t cursor = 0; cloud_next(&cloud, &cursor, 500, &changes);)
		submit(&changes);
	cluster_must(&cluster, "settings 60 host_gone_ms=0");
	for (uint32_t i = 0; i < cloud_n_vips(&cloud); i++) {
		struct change plain = cloud_put_vip(&cloud, i, false, 1);
		json_t *document = JSON("{s:o, s:o, s:{s:o}}", "name", json_sprintf("app-%u", i), "owner",
		                        json_sprintf("tool%u", i % 2), "labels", "tier", json_sprintf("%u", i % 3));
		json_object_update_missing_new(document, vip_json_make(plain.vip));
		append_vip(&changes, document);
		change_fini(&plain);
	}
	submit(&changes);
}

static void end(void)
{
	json_decref(kept);
	cluster_end(&cluster);
}

static void mark(const char *what, struct ip_addr addr)
{
	char text[IP_ADDR_TEXT_BYTES];
	cluster_must(&cluster, json_string_value(keep(json_sprintf("%s %s", what, ip_addr_format(&addr, text)))));
}

// Every fourth VIP is black-holed, and the one after it has a drained DIP, which is no trouble.
static void mark_vips(void)
{
	for (uint32_t i = 0; i < cloud_n_vips(&cloud); i += 4) {
		mark("blackhole", cloud_vip(i, false));
		mark("drain", cloud_dip(2 * i + 2, false));
	}
}

// ---- VIPs ----

enum { BY_TENANT = 1, BY_OWNER = 2, BY_LABEL = 4, BY_DIP = 8, BY_TEXT = 16, BY_TROUBLE = 32, FILTER_SETS = 64 };

static json_t *filters_like(uint32_t set, uint32_t k)
{
	const struct ip_addr dip = cloud_dip(2 * k, false);
	return JSON(
		"{s:o*, s:o*, s:o*, s:o*, s:s*, s:b}", "tenant", set & BY_TENANT ? json_sprintf("tenant%05u", k / 5) : NULL,
		"owner", set & BY_OWNER ? json_sprintf("tool%u", k % 2) : NULL, "selector",
		set & BY_LABEL ? json_sprintf("tier=%u,!old", k % 3) : NULL, "dip", set & BY_DIP ? json_from_addr(&dip) : NULL,
		"q", set & BY_TEXT ? " PP-1 " : NULL, "trouble", (set & BY_TROUBLE) != 0);
}

static bool passes(uint32_t set, uint32_t k, uint32_t i)
{
	const int met = (i / 5 == k / 5) * BY_TENANT | (i % 2 == k % 2) * BY_OWNER | (i % 3 == k % 3) * BY_LABEL |
	                (i == k) * BY_DIP | (i == 1 || i / 10 == 1) * BY_TEXT | (i % 4 == 0) * BY_TROUBLE;
	return (set & ~(uint32_t)met) == 0;
}

START_TEST(pages_have_exactly_the_vips_that_pass_all_filters)
{
	unsigned seed = test_seed();
	begin(8, false);
	mark_vips();
	const json_t *all = items_of("vip.list", JSON("{}"));
	ck_assert_uint_eq(json_array_size(all), 40);
	for (uint32_t set = 0; set < FILTER_SETS; set++) {
		const uint32_t k = (uint32_t)rand_r(&seed) % 20;
		json_t *want = JSON("[]");
		for (uint32_t i = 0; i < 40; i++)
			if (passes(set, k, i))
				json_array_append(want, json_array_get(all, i));
		ck_assert_msg(json_equal(walk("vip.list", filters_like(set, k), 1 + (uint32_t)rand_r(&seed) % 7), want),
		              "filters %u like %u", set, k);
	}
	json_t *long_selector = json_sprintf("!%0127d,!%0127d,!%0127d,!%0127d,tier=0", 1, 2, 3, 4);
	ck_assert_uint_eq(json_array_size(items_of("vip.list", JSON("{s:o}", "selector", long_selector))), 14);
	end();
}
END_TEST

START_TEST(a_page_fetches_no_more_in_a_large_cluster)
{
	static const char *const pages[][2] = {
		{ "vip.list", "{\"limit\": 2}" },
		{ "vip.list", "{\"limit\": 2, \"trouble\": true}" },
		{ "vip.list", "{\"limit\": 100, \"selector\": \"none\"}" },
		{ "vip.list", "{\"limit\": 100, \"q\": \"app-7@\"}" },
		{ "snat.list", "{\"limit\": 2}" },
		{ "tenant.traffic", "{\"limit\": 2}" },
		{ "search", "{\"q\": \"0\", \"per_kind\": 2}" },
	};
	enum { N = sizeof pages / sizeof *pages };
	uint64_t costs[2][N];
	for (int is_large = 0; is_large < 2; is_large++) {
		begin(is_large ? 16 : 4, true);
		mark_vips();
		for (int i = 0; i < N; i++)
			costs[is_large][i] = cost_of("query_objects", pages[i][0], keep(json_loads(pages[i][1], 0, NULL)));
		end();
	}
	for (int i = 0; i < N; i++)
		ck_assert_msg(costs[0][i] == costs[1][i], "%s %s", pages[i][0], pages[i][1]);
}
END_TEST

static uint64_t put_largest_vip(void)
{
	struct change_list changes = { 0 };
	json_t *dips = JSON("[]");
	json_t *endpoints = json_array();
	for (uint32_t i = 0; i < LIMIT_DIPS_PER_VIP / LIMIT_ENDPOINTS_PER_VIP; i++) {
		const struct ip_addr dip = cloud_dip(i, false);
		json_array_append_new(dips, json_pack("{s:o, s:i}", "dip", json_from_addr(&dip), "port", 80));
	}
	for (int i = 1; i <= LIMIT_ENDPOINTS_PER_VIP; i++) {
		for (size_t k = 0; k < json_array_size(dips); k++)
			json_object_set_new(json_array_get(dips, k), "port", json_integer(10000 + i));
		json_array_append_new(endpoints, json_pack("{s:o, s:s, s:i, s:o}", "name", json_sprintf("%063d", i), "protocol",
		                                           "tcp", "port", i, "dips", json_deep_copy(dips)));
	}
	append_vip(&changes, JSON("{s:s, s:s, s:s, s:o}", "vip", "203.0.113.1", "name", "large", "tenant", "shop",
	                          "endpoints", endpoints));
	return submit(&changes);
}

START_TEST(the_largest_vip_takes_one_request_and_has_a_small_status)
{
	begin(4, false);
	const uint64_t version = put_largest_vip();
	mark("drain", cloud_dip(30, false));
	ck_assert_uint_eq(cost_of("query_pages", "vip.show", JSON("{s:s}", "vip", "large")), 1);
	ck_assert(call.has_etag && call.etag == version);
	const json_t *status = run("vip.status", JSON("{s:s}", "vip", "203.0.113.1"));
	ck_assert_uint_eq(json_get_number(status, "version"), version);
	ck_assert_uint_eq(json_get_number(json_object_get(status, "health"), "dips"), LIMIT_DIPS_PER_VIP);
	ck_assert_uint_lt(json_dumpb(status, NULL, 0, JSON_COMPACT), 300000);
	for (size_t i = 0; i < LIMIT_ENDPOINTS_PER_VIP; i++) {
		const json_t *dips = json_object_get(json_array_get(json_object_get(status, "endpoints"), i), "dips");
		ck_assert_uint_eq(json_array_size(dips), 2);
		ck_assert_str_eq(json_get_text(json_array_get(dips, 0), "vm"), "vm0000030");
	}
	CHECK_RUN("ctl vip show large | grep -c ' vm00'", 0, "8192\n");
	end();
}
END_TEST

START_TEST(a_query_finds_each_holder_of_several_dips_once)
{
	struct ip_addr dips[QUERY_DIPS_MAX + 1];
	struct query query = { .kind = OBJECT_VIP, .by = QUERY_DIP, .n_addrs = QUERY_DIPS_MAX, .addrs = dips };
	struct error err = { 0 };
	struct store found;
	begin(4, false);
	put_largest_vip();
	for (uint32_t i = 0; i <= QUERY_DIPS_MAX; i++)
		dips[i] = cloud_dip(4 * (QUERY_DIPS_MAX - i), false);
	ck_assert_int_eq(client_query(cluster.client, query, &found, &err), 0);
	ck_assert_uint_eq(found.vips.n, 9 + 1);
	store_fini(&found);
	query.n_addrs++;
	ck_assert_int_eq(client_query(cluster.client, query, &found, &err), ERR_INVALID);
	end();
}
END_TEST

enum { FAILING_HOSTS = 5, FAILING_VIPS = 4, FAILING_PORTS = 250 };

// New VIPs with the host's first DIP, which refuses all their clients.
static void fail_at(struct test_node *node, uint32_t host)
{
	static struct traffic_failure failures[FAILING_VIPS * FAILING_PORTS];
	struct change_list changes = { 0 };
	const struct ip_addr dip = cloud_dip(host, false);
	uint32_t n = 0;
	for (uint32_t i = 0; i < FAILING_VIPS; i++) {
		const struct ip_addr vip = cloud_vip(100 + host * FAILING_VIPS + i, false);
		json_t *endpoints = json_array();
		for (int k = 0; k < FAILING_PORTS; k++, n++) {
			const uint16_t port = (uint16_t)(10000 + n);
			json_array_append_new(endpoints, json_pack("{s:o, s:s, s:i, s:[{s:o, s:i}]}", "name",
			                                           json_sprintf("%u", port), "protocol", "tcp", "port", port,
			                                           "dips", "dip", json_from_addr(&dip), "port", port));
			failures[n] = (struct traffic_failure){ { vip, dip, port, IPPROTO_TCP, TRAFFIC_OF_ENDPOINT },
				                                    .cause = TRAFFIC_REFUSED,
				                                    .n_failed = 3 };
		}
		append_vip(&changes, JSON("{s:o, s:s, s:o}", "vip", json_from_addr(&vip), "tenant", "tenant00000", "endpoints",
		                          endpoints));
	}
	submit(&changes);
	manager_link_report_failures(node->link, failures, n);
}

START_TEST(a_page_ends_where_the_findings_that_it_has_read_end)
{
	static struct test_node nodes[FAILING_HOSTS];
	static struct node_info infos[FAILING_HOSTS];
	char addr[IP_ADDR_TEXT_BYTES];
	uv_loop_t loop;
	begin(FAILING_HOSTS, false);
	uv_loop_init(&loop);
	for (uint32_t i = 0; i < FAILING_HOSTS; i++) {
		infos[i] = cloud_put_host(&cloud, i).node;
		test_node_begin(&nodes[i], &loop, &cluster, ROLE_AGENT, infos[i].name, ip_addr_format(&infos[i].addr, addr));
		RUN_UNTIL(&loop, nodes[i].n_snapshots > 0);
		fail_at(&nodes[i], i);
	}
	RUN_UNTIL(&loop, counter("endpoints_failing") == (uint64_t)FAILING_HOSTS * FAILING_VIPS * FAILING_PORTS);
	json_t *args = JSON("{s:b, s:s, s:i}", "trouble", true, "q", "198.18.0.120", "limit", 100); // the last one
	const json_t *page = run("vip.list", args);
	ck_assert_uint_eq(json_array_size(json_object_get(page, "items")), 0);
	json_object_set(args, "cursor", json_object_get(page, "next"));
	ck_assert_uint_eq(json_array_size(items_of("vip.list", args)), 1);
	mark("blackhole", cloud_vip(0, false));
	mark("blackhole", cloud_vip(110, false));
	ck_assert_uint_eq(json_array_size(walk("vip.list", JSON("{s:b, s:b}", "trouble", true, "brief", true), 6)),
	                  FAILING_HOSTS * FAILING_VIPS + 1);
	for (uint32_t i = 0; i < FAILING_HOSTS; i++)
		test_node_end(&nodes[i]);
	uv_run(&loop, UV_RUN_DEFAULT);
	uv_loop_close(&loop);
	end();
}
END_TEST

// ---- other lists ----

START_TEST(pages_of_leases_and_blocks_make_up_the_whole_list)
{
	struct error err = { 0 };
	struct leases_reply some;
	begin(2, true);
	CHECK_RUN("ctl host set host00001 --outside 192.0.2.1 && ctl vip delete app-8 && ctl vip delete app-9", 0, "");
	json_t *filters =
		JSON("[{s:b}, {s:s}, {s:s, s:b}]", "runs", true, "vip", "192.0.2.1", "vip", "app-1", "runs", true);
	for (size_t i = 0; i < json_array_size(filters); i++) {
		json_t *all = items_of("snat.list", json_array_get(filters, i));
		ck_assert_uint_gt(json_array_size(all), 1);
		ck_assert_str_eq(json_get_text(json_array_get(all, json_array_size(all) - 1), "vip"),
		                 i < 2 ? "192.0.2.1" : "198.18.0.2");
		for (uint32_t limit = 1; limit < 6; limit++)
			ck_assert(json_equal(walk("snat.list", json_array_get(filters, i), limit), all));
	}
	ck_assert(json_equal(walk("snat.list", JSON("{}"), 99), items_of("snat.list", JSON("{}"))));
	ck_assert_int_eq(client_get_leases(cluster.client,
	                                   &(struct leases_request){ .from_vip = cloud_vip(3, false), .enough = 1 }, &some,
	                                   &err),
	                 0);
	ck_assert_uint_eq(some.n_pools, 2);
	client_leases_fini(&some);
	end();
}
END_TEST

START_TEST(pages_of_tenants_merge_quotas_and_usage)
{
	begin(8, false);
	CHECK_RUN("for t in a tenant00002 tenant00002a z; do ctl tenant set $t --max-vips 9 || exit; done", 0, "");
	for (int i = 0; i < 5; i++) { // these have nothing left but history
		cluster_must(&cluster,
		             json_string_value(keep(json_sprintf("vip 203.0.113.1 gone%d web tcp 80 10.99.0.1:80", i))));
		cluster_must(&cluster, "-vip 203.0.113.1");
	}
	json_t *all = items_of("tenant.list", JSON("{}"));
	ck_assert_uint_eq(json_array_size(all), 8 + 3);
	for (uint32_t limit = 1; limit < 6; limit++)
		ck_assert(json_equal(walk("tenant.list", JSON("{}"), limit), all));
	ck_assert_uint_eq(json_array_size(walk("tenant.list", JSON("{s:s}", "q", "T00002"), 1)), 2);
	ck_assert(json_equal(run("tenant.show", JSON("{s:s}", "tenant", "tenant00002")), json_array_get(all, 3)));
	end();
}
END_TEST

START_TEST(the_managers_refuse_a_change_of_a_pool_or_quota_that_was_read_before_another)
{
	begin(1, false);
	CHECK_RUN("ctl pool create a 203.0.113.1 && ctl tenant set a --max-vips 1", 0, "");
	call = (struct api_call){ .client = cluster.client };
	ck_assert(api_query(&call, query_all(OBJECT_POOL, 0)) == 0 &&
	          api_query_more(&call, query_all(OBJECT_QUOTA, 0)) == 0);
	CHECK_RUN("ctl pool delete a && ctl pool create a 203.0.113.2 && ctl tenant set a --max-groups 1", 0, "");
	for (int i = 0; i < 2; i++) {
		struct change delete = { .key = object_key_of_name(i == 0 ? OBJECT_POOL : OBJECT_QUOTA, "a"),
			                     .is_delete = true };
		ck_assert_int_eq(edit_submit(&call, NULL, delete.key, &(struct submission){ .changes = { 1, 1, &delete } }),
		                 ERR_CONFLICT);
	}
	api_call_clear(&call);
	end();
}
END_TEST

START_TEST(a_search_puts_what_was_typed_first)
{
	static const char *const rows[][2] = {
		{ "app-1", "/v1/vips/198.18.0.2" },
		{ " APP-12 ", "/v1/vips/198.18.0.13" },
		{ "app-1@tenant00000", "/v1/vips/198.18.0.2" },
		{ "https://198.18.0.2:443/a?b", "/v1/vips/198.18.0.2" },
		{ "198.18.0.2/32", "/v1/vips/198.18.0.2" },
		{ "198.1", "/v1/vips/198.18.0.1" },
		{ "10.64.0.2:8080", "/v1/addresses/10.64.0.2" },
		{ "vm0000011", "/v1/addresses/10.64.0.12" },
		{ "M000003", "/v1/addresses/10.64.0.31" },
		{ "HOST00002", "/v1/hosts/host00002" },
		{ "10.1.0.2", "/v1/hosts/host00001" },
		{ "x007", "/v1/muxes/mux007" },
		{ "tenant00003/servers", "/v1/groups/tenant00003/servers" },
		{ "tenant00003", "/v1/tenants/tenant00003" },
		{ "k\xc3\xa4se", "" },
	};
	begin(4, false);
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
		ck_assert_str_eq(json_get_text(json_array_get(items_of("search", JSON("{s:s}", "q", rows[i][0])), 0), "path"),
		                 rows[i][1]);
	ck_assert(json_get_flag(run("search", JSON("{s:s, s:i}", "q", "app", "per_kind", 20)), "complete"));
	ck_assert(!json_get_flag(run("search", JSON("{s:s, s:i}", "q", "app", "per_kind", 19)), "complete"));
	end();
}
END_TEST

static size_t count_matches(const char *text, const char *kind)
{
	const json_t *items = items_of("search", JSON("{s:s}", "q", text));
	size_t n = 0;
	for (size_t i = 0; i < json_array_size(items); i++)
		n += strcmp(json_get_text(json_array_get(items, i), "kind"), kind) == 0;
	return n;
}

START_TEST(a_search_finds_each_kind_of_the_table_once)
{
	static const struct {
		const char *match;
		const char *texts[6];
	} rows[OBJECT_KINDS_END] = {
		[OBJECT_VIP] = { "vip", { "app-12" } },
		[OBJECT_DIP] = { "vm", { "twin", "TWI" } },
		[OBJECT_HOST] = { "host", { "host00002" } },
		[OBJECT_MUX] = { "mux", { "mux007" } },
		[OBJECT_GROUP] = { "group", { "tenant00003/servers" } },
		[OBJECT_NETWORK] = { "network",
		                     { "prod", "prod@shop", "172.20.3.0/24", "172.20.3.77", "172.20", "fd12::/64" } },
		[OBJECT_POOL] = { "pool", { "PUB", "203.0.113.0/24", "203.0.113.9", "http://203.0.113.9/", "203.0." } },
		[OBJECT_QUOTA] = { "tenant", { "tenant00003" } },
		[OBJECT_ACCESS] = { "token", { "deploy" } },
	};
	// These are found as the object, tenant or server that they belong to, or have no name.
	static const char others[] = " cluster settings keys history dip-policy freed-policy former-dip block-rest rest "
								 "locator-rest grant standing manager gateway join token ";
	begin(4, false);
	CHECK_RUN("ctl settings set networks.prefixes=100.64.0.0/16,fd00:a::/32", 0, "");
	CHECK_RUN("ctl host set spare --address 192.168.9.9,2001:db8:77::9", 0, "");
	run("network.put", JSON("{s:s, s:s, s:{s:[s, s]}}", "tenant", "shop", "network", "prod", "document", "subnets",
	                        "172.20.3.0/24", "fd12::/64"));
	CHECK_RUN("ctl vm start twin host00001 --interface tap-twin --dip 10.99.0.1", 0, "");
	CHECK_RUN("ctl vm start twin host00001 --interface tap-twin --dip 2001:db8:99::1 --via 10.99.0.2", 0, "");
	ck_assert_uint_eq(json_array_size(items_of("address.list", JSON("{s:s}", "q", "twin"))), 2);
	CHECK_RUN("ctl pool create public 203.0.113.0/24", 0, "");
	CHECK_RUN("ctl access create deploy --role viewer", 0, "");
	for (enum object_kind kind = 0; kind < OBJECT_KINDS_END; kind++) {
		const char *name = object_type_of(kind)->name;
		if (name == nullptr || object_is_mark(kind))
			continue;
		const bool is_other = strstr(others, json_string_value(keep(json_sprintf(" %s ", name)))) != nullptr;
		ck_assert_msg(is_other == (rows[kind].match == nullptr), "is the kind %s searched?", name);
		for (size_t i = 0; i < 6 && rows[kind].texts[i] != nullptr; i++)
			ck_assert_msg(count_matches(rows[kind].texts[i], rows[kind].match) == 1, "%s", rows[kind].texts[i]);
	}
	ck_assert_uint_eq(count_matches("172.20.4.0/24", "network") + count_matches("203.0.114.9", "pool"), 0);
	end();
}
END_TEST

START_TEST(a_tenant_finds_only_its_own)
{
	static const struct {
		const char *name;
		const char *args;
		size_t n_items;
	} rows[] = {
		{ "vip.list", "{\"limit\": 100}", 5 },
		{ "vip.list", "{\"limit\": 100, \"trouble\": true}", 1 },
		{ "vip.list", "{\"limit\": 100, \"tenant\": \"tenant00000\"}", 0 },
		{ "vip.list", "{\"limit\": 100, \"dip\": \"10.64.0.1\"}", 0 },
		{ "snat.list", "{\"limit\": 1}", 1 },
		{ "snat.list", "{\"vip\": \"198.18.0.1\"}", 0 },
		{ "tenant.list", "{\"limit\": 100}", 1 },
		{ "tenant.traffic", "{\"limit\": 100}", 1 },
		{ "search", "{\"q\": \"0\", \"per_kind\": 100}", 5 + 10 + 1 + 1 }, // VIPs, DIPs, its group and itself
		{ "search", "{\"q\": \"app-0\"}", 0 },
		{ "search", "{\"q\": \"10.1.0.1\"}", 0 },
	};
	struct error err = { 0 };
	begin(4, true);
	mark_vips();
	CHECK_RUN("ctl grant set tenant/tenant00001 --tenants tenant00001", 0, "");
	const char *dir = json_string_value(keep(json_sprintf("%s/tenant", cluster.dir)));
	struct client_config config = { .n_managers = 1,
		                            .managers = { cluster.managers[0].api },
		                            .timeout_ms = CLUSTER_WAIT_MS };
	test_pki_write(dir, "tenant/tenant00001");
	client_destroy(cluster.client);
	ck_assert(credentials_load(dir, &config.credentials, &err) == 0 &&
	          client_create(&config, &cluster.client, &err) == 0);
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		const size_t n = json_array_size(items_of(rows[i].name, keep(json_loads(rows[i].args, 0, NULL))));
		ck_assert_msg(n == rows[i].n_items, "%s %s: %zu", rows[i].name, rows[i].args, n);
	}
	ck_assert_str_eq(json_get_text(run("vip.status", JSON("{s:s}", "vip", "app-8")), "state"), "away");
	end();
	credentials_unref(config.credentials);
}
END_TEST

SUITE_MAIN("api-vips", a_tenant_finds_only_its_own, pages_have_exactly_the_vips_that_pass_all_filters,
           a_page_fetches_no_more_in_a_large_cluster, the_largest_vip_takes_one_request_and_has_a_small_status,
           a_query_finds_each_holder_of_several_dips_once, a_page_ends_where_the_findings_that_it_has_read_end,
           pages_of_leases_and_blocks_make_up_the_whole_list, pages_of_tenants_merge_quotas_and_usage,
           a_search_puts_what_was_typed_first, a_search_finds_each_kind_of_the_table_once,
           the_managers_refuse_a_change_of_a_pool_or_quota_that_was_read_before_another)
