// ADDRESS%NETWORK against a real manager: what a reader is shown, what it can type, and how many queries that takes.
#include "tests/support/suite.h"

#include <stdlib.h>

#include "common/base/check.h"
#include "common/base/memory.h"
#include "manager/clients/api/base/private_addresses.h"
#include "tests/unit/manager/cluster.h"
#include "tests/unit/manager/ctl.h"

#define N_NETWORKS 400

static struct cluster cluster;

static void begin(void)
{
	cluster_begin(&cluster, 1);
	cluster_leader(&cluster);
	setenv("ANANTA_MANAGERS", cluster.managers[0].api, 1);
	CHECK_RUN("ctl cluster finalize", 0, "");
}

// A quarter of the networks have one name, and another quarter share theirs in pairs. The odd ones have their own.
static const char *name_of(uint32_t i, char buf[NAME_BYTES])
{
	if (i % 2 == 1)
		(void)text_format(buf, NAME_BYTES, "n%u", i);
	else if (i % 4 == 2)
		(void)text_format(buf, NAME_BYTES, "pair%u", i / 8);
	else
		(void)text_copy(buf, NAME_BYTES, "prod");
	return buf;
}

// Network i belongs to the tenant t<i>, and its block is the i-th /24.
static void add_networks(uint32_t n, const char *subnet)
{
	struct change_list changes = { 0 };
	struct error err = { 0 };
	uint64_t version;
	CHECK_RUN("ctl settings set networks.prefixes=198.18.0.0/15,fd00:a::/40", 0, "");
	for (uint32_t i = 0; i < n; i++) {
		struct network network = { .n_subnets = 2 };
		name_of(i, network.name);
		(void)text_format(network.tenant, sizeof network.tenant, "t%u", i);
		CHECK(ip_prefix_parse(subnet, &network.subnets[0], NULL) == 0);
		CHECK(ip_prefix_parse("fd12::/64", &network.subnets[1], NULL) == 0);
		CHECK(network_validate(&network, NULL) == 0);
		CHECK(change_list_append_copy(&changes, OBJECT_NETWORK, &network) == 0);
	}
	ck_assert_msg(client_command(cluster.client, &changes, &version, &err) == 0, "%s", err.text);
	change_list_fini(&changes);
}

static uint64_t count_queries(void)
{
	static struct cluster_reply reply;
	ck_assert(cluster_ask(&cluster, 0, &reply));
	const uint64_t n = counter_value(reply.counters, reply.n_counters, "query_pages", UINT64_MAX);
	ck_assert(n != UINT64_MAX);
	return n;
}

static const char *keep_text(char *changed, const char *text)
{
	static char kept[1024];
	ck_assert(text_copy(kept, sizeof kept, changed != NULL ? changed : text));
	memory_free(changed);
	return kept;
}

static const char *show(const char *text)
{
	return keep_text(private_show_text(cluster.client, text), text);
}

// The text with DIPs, or the error.
static const char *resolve(const char *text)
{
	static struct error err;
	char *resolved;
	return private_resolve_text(cluster.client, text, "", &resolved, &err) == 0 ? keep_text(resolved, text) : err.text;
}

static void check_member(uint32_t i)
{
	char dip[IP_ADDR_TEXT_BYTES];
	char name[NAME_BYTES];
	char wanted[MEMBER_TEXT_BYTES];
	(void)text_format(dip, sizeof dip, "198.%u.%u.7", 18 + i / 256, i % 256);
	(void)text_format(wanted, sizeof wanted, i % 2 == 0 ? "10.0.0.7%%%s@t%u" : "10.0.0.7%%%s", name_of(i, name), i);
	ck_assert_str_eq(show(dip), wanted);
	ck_assert_str_eq(resolve(wanted), dip);
}

START_TEST(a_cluster_without_networks_is_asked_nothing)
{
	begin();
	cluster_must(&cluster, "vip 198.18.0.7 shop web tcp 80 10.1.1.11:8080");
	const uint64_t before = count_queries();
	CHECK_RUN("ctl events", 0, "198.18.0.7");
	ck_assert_str_eq(show("198.18.0.7"), "198.18.0.7");
	ck_assert_uint_eq(count_queries(), before);
	CHECK_RUN("ctl dip show 10.0.0.7%eth0", 2, "leave out the zone");
	cluster_end(&cluster);
}
END_TEST

START_TEST(every_member_is_shown_as_it_can_be_typed_whatever_the_cache_holds)
{
	begin();
	add_networks(N_NETWORKS, "10.0.0.0/24");
	for (uint32_t i = 0; i < N_NETWORKS; i += 9) {
		network_cache_clear(cluster.client);
		const uint64_t before = count_queries();
		check_member(i);
		ck_assert_uint_le(count_queries() - before, 4);
	}
	network_cache_clear(cluster.client);
	const uint64_t before = count_queries();
	for (uint32_t i = 0; i < N_NETWORKS; i++)
		check_member(i);
	ck_assert_uint_le(count_queries() - before, 40);
	cluster_end(&cluster);
}
END_TEST

START_TEST(a_long_result_takes_a_few_queries)
{
	begin();
	add_networks(N_NETWORKS, "10.0.0.0/24");
	json_t *list = json_array();
	for (uint32_t i = 0; i < 200; i++)
		json_array_append_new(list, json_sprintf("198.18.%u.7", i));
	const uint64_t before = count_queries();
	list = private_show_json(cluster.client, list);
	ck_assert_uint_le(count_queries() - before, 3);
	ck_assert_str_eq(json_string_value(json_array_get(list, 198)), "10.0.0.7%pair24@t198");
	ck_assert_str_eq(json_string_value(json_array_get(list, 199)), "10.0.0.7%n199");
	json_decref(list);
	cluster_end(&cluster);
}
END_TEST

START_TEST(ports_prefixes_and_other_addresses_keep_their_meaning)
{
	begin();
	add_networks(1, "10.0.0.0/24");
	ck_assert_str_eq(show("[fd00:a::7]:80 and 198.18.0.7:80, not 198.18.1.7 of 198.18.0.0/15"),
	                 "[fd12::7%prod]:80 and 10.0.0.7%prod:80, not 198.18.1.7 of 198.18.0.0/15");
	ck_assert_str_eq(resolve("fd12::7%prod:80,[fd12::8%prod]:80,fd12::9%prod"),
	                 "[fd00:a::7]:80,[fd00:a::8]:80,fd00:a::9");
	ck_assert_str_eq(resolve("10.0.0.7%test"), "there is no network test");
	cluster_end(&cluster);
}
END_TEST

START_TEST(a_document_stays_as_it_is_although_its_subnet_overlaps_a_block)
{
	static const char *const result =
		"{\"dip\":\"198.18.0.7\",\"next\":\"198.18.0.7\",\"path\":\"/v1/vips/"
		"198.18.0.7\",\"198.18.0.7\":[\"198.18.0.7\"],"
		"\"document\":{\"in\":\"prod\",\"labels\":{\"a\":\"198.18.0.7\"},\"endpoints\":[{\"dip\":\"198.18.1.7\"}]}}";
	begin();
	add_networks(2, "198.18.1.0/24");
	json_t *shown = private_show_json(cluster.client, json_loads(result, 0, NULL));
	char *text = json_dumps(shown, JSON_COMPACT);
	ck_assert_str_eq(
		text,
		"{\"dip\":\"198.18.0.7\",\"address\":\"198.18.1.7\",\"network\":\"prod\",\"reference\":\"198.18.1.7%prod\","
		"\"next\":\"198.18.0.7\",\"path\":\"/v1/vips/198.18.1.7%25prod\",\"198.18.1.7%prod\":[\"198.18.1.7%prod\"],"
		"\"document\":{\"in\":\"prod\",\"labels\":{\"a\":\"198.18.0.7\"},\"endpoints\":[{\"dip\":\"198.18.1.7\"}]}}");
	free(text);
	json_decref(shown);
	cluster_end(&cluster);
}
END_TEST

START_TEST(a_command_names_members_and_leaves_what_only_looks_like_one)
{
	begin();
	add_networks(1, "10.0.0.0/24");
	CHECK_RUN("ctl host set host1 --address 10.9.0.21 && "
	          "echo '{\"tenant\": \"t0\", \"group\": \"198.18.0.7\", \"rules\": []}' | ctl group apply -f - && "
	          "ctl host attach host1 --name 198.18.0.8 --dip 10.1.1.11 --interface vm1 --tenant t0 --groups 198.18.0.7",
	          0, "group t0/198.18.0.7 ");
	CHECK_RUN("ctl group list; ctl dip list; ctl dip show 10.1.1.11; ctl dip show 10.1.1.11 -o json", 0,
	          "t0      198.18.0.7 ", "host1  198.18.0.8 ", "vm          198.18.0.8\n", "groups      198.18.0.7\n",
	          "\"vm\": \"198.18.0.8\"");
	ck_assert_msg(strstr(ctl_output, "%prod") == NULL, "%s", ctl_output);
#define DB(label)                                                                                                  \
	"echo '{\"private\": \"10.0.0.200\", \"tenant\": \"t0\", \"in\": \"prod\", \"name\": \"db\", \"labels\": "     \
	"{\"a\": \"" label "\"}, \"endpoints\": [{\"name\": \"db\", \"protocol\": \"tcp\", \"port\": 5432, \"dips\": " \
	"[{\"dip\": \"10.0.0.2\", \"port\": 5432}]}]}' | "
	CHECK_RUN(DB("198.18.0.9") "ctl vip apply -f -", 0, "vip 10.0.0.200%prod ");
	CHECK_RUN("ctl vip show db", 0, "vip      10.0.0.200%prod\n", "a=198.18.0.9\n", " 10.0.0.2%prod ");
	CHECK_RUN(DB("198.18.0.10") "ctl vip plan -f -", 4, "vip 10.0.0.200%prod of", "198.18.0.9", "198.18.0.10");
	CHECK_RUN("ctl fastpath off --vip db && ctl fastpath show", 3, "of 10.0.0.200%prod is off", "\n10.0.0.200%prod ");
	CHECK_RUN("ctl vip delete db --dry-run", 4, "vip 10.0.0.200%prod of");
	CHECK_RUN("ctl vip delete db", 0, "vip 10.0.0.200%prod deleted");
	cluster_end(&cluster);
}
END_TEST

SUITE_MAIN("api-private-addresses", a_cluster_without_networks_is_asked_nothing,
           every_member_is_shown_as_it_can_be_typed_whatever_the_cache_holds, a_long_result_takes_a_few_queries,
           ports_prefixes_and_other_addresses_keep_their_meaning,
           a_document_stays_as_it_is_although_its_subnet_overlaps_a_block,
           a_command_names_members_and_leaves_what_only_looks_like_one)
