// Pages of hosts and addresses from a real leader. ANANTA_HOSTS sets the size of the cluster; no host is connected.
#include "manager/clients/api/table/operations.h"
#include "tests/support/cloud.h"
#include "tests/support/suite.h"
#include "tests/unit/manager/cluster.h"

enum { HOSTS = 210, VMS_PER_HOST = 10 };

static struct cluster cluster;

static uint32_t begin(void)
{
	const char *size = getenv("ANANTA_HOSTS");
	uint64_t n_hosts = HOSTS;
	ck_assert(size == NULL || text_parse_u64(size, HOSTS, LIMIT_HOSTS, &n_hosts));
	struct cloud cloud = cloud_default((uint32_t)n_hosts);
	struct change_list changes = { 0 };
	struct error err = { 0 };
	uint64_t version;
	cloud.vms_per_host = VMS_PER_HOST;
	cloud.vms_per_vip = 2;
	cloud.has_snat = false;
	cluster_begin(&cluster, 1);
	cluster_leader(&cluster);
	for (uint32_t cursor = 0; cloud_next(&cloud, &cursor, 500, &changes); change_list_fini(&changes))
		ck_assert_msg(client_command(cluster.client, &changes, &version, &err) == 0, "%s", err.text);
	return cloud.n_hosts;
}

static uint64_t count_objects(void)
{
	static struct cluster_reply reply;
	ck_assert(cluster_ask(&cluster, 0, &reply));
	return counter_value(reply.counters, reply.n_counters, "query_objects", 0);
}

struct walk {
	uint32_t n_items;
	uint32_t n_pages;
	uint64_t most_objects; // that the leader sent for one page
};

// Takes the arguments. Each item must come once, and with the facts that take a further query.
static struct walk walk(const char *operation, json_t *args)
{
	struct walk w = { 0 };
	json_t *seen = json_object();
	do {
		const uint64_t before = count_objects();
		struct api_call call = { .client = cluster.client };
		json_t *page = NULL;
		ck_assert_msg(operation_run(operation_lookup(operation), &call, args, &page) == 0, "%s", call.err.text);
		const uint64_t n_objects = count_objects() - before;
		const json_t *items = json_object_get(page, "items");
		ck_assert_uint_le(json_array_size(items), json_get_number(args, "limit"));
		for (size_t i = 0; i < json_array_size(items); i++, w.n_items++) {
			const json_t *item = json_array_get(items, i);
			const bool is_host = json_given(item, "address") != NULL;
			ck_assert(is_host || json_array_size(json_object_get(item, "vips")) == 1);
			json_object_set_new(seen, json_get_text(item, is_host ? "name" : "dip"), json_true());
		}
		w.n_pages++;
		w.most_objects = n_objects > w.most_objects ? n_objects : w.most_objects;
		json_object_set(args, "cursor", json_object_get(page, "next"));
		json_decref(page);
	} while (json_given(args, "cursor") != NULL);
	ck_assert_uint_eq(json_object_size(seen), w.n_items);
	json_decref(seen);
	json_decref(args);
	return w;
}

START_TEST(pages_have_each_item_once_and_cost_what_they_hold)
{
	const uint32_t n_hosts = begin();
	const struct walk hosts = walk("host.list", json_pack("{s:i, s:s}", "limit", 20, "state", "unreachable"));
	const struct walk dips = walk("address.list", json_pack("{s:i}", "limit", QUERY_DIPS_MAX + 1));
	printf("%u hosts: at most %llu objects for 20 hosts, %llu for %d addresses\n", n_hosts,
	       (unsigned long long)hosts.most_objects, (unsigned long long)dips.most_objects, QUERY_DIPS_MAX + 1);
	ck_assert_uint_eq(hosts.n_items, n_hosts);
	ck_assert_uint_lt(hosts.most_objects, 50);
	ck_assert_uint_eq(dips.n_items, (uint64_t)n_hosts * VMS_PER_HOST);
	ck_assert_uint_lt(dips.most_objects, 1000);
	ck_assert_uint_eq(walk("host.list", json_pack("{s:i}", "limit", PAGE_ITEMS_MAX)).n_items, n_hosts);
	ck_assert_uint_eq(walk("host.list", json_pack("{s:i, s:s}", "limit", 7, "prefix", "host001")).n_items, 100);
	ck_assert_uint_eq(
		walk("host.list", json_pack("{s:i, s:s, s:s}", "limit", 7, "prefix", "host001", "q", "9")).n_items, 19);
	ck_assert_uint_eq(walk("host.list", json_pack("{s:i, s:s}", "limit", 7, "state", "ready")).most_objects, 0);
	const struct walk none = walk("address.list", json_pack("{s:i, s:s}", "limit", 1, "state", "draining"));
	ck_assert_uint_eq(none.n_items, 0);
	ck_assert_uint_eq(none.n_pages, dips.n_items / 1025 + 1); // each searches a good thousand
	cluster_end(&cluster);
}
END_TEST

SUITE_MAIN("api-node-pages", pages_have_each_item_once_and_cost_what_they_hold)
