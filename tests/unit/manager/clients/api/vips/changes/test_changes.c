// The operations that change VIPs, against a real manager.
#include "tests/support/suite.h"

#include <stdlib.h>

#include "manager/clients/api/vips/changes/transactions.h"
#include "manager/clients/api/table/operations.h"
#include "tests/unit/manager/cluster.h"
#include "tests/unit/manager/ctl.h"

#define SNAT "'snat': {'dips': ['10.1.1.1']}"
#define VIP(n, tenant) "{'vip': '203.0.113." #n "', 'tenant': '" tenant "', " SNAT "}"

static struct cluster cluster;

// Single quotes stand for double ones.
static json_t *json_of(const char *text)
{
	char *copy = strdup(text);
	for (char *at = copy; (at = strchr(at, '\'')) != NULL;)
		*at = '"';
	json_t *json = json_loads(copy, 0, NULL);
	free(copy);
	ck_assert_msg(json != NULL, "%s", text);
	return json;
}

// A dry run, and then the request. `want` is the word of their result, or the start of their refusal. Takes the arguments.
static void check_both(const char *name, json_t *args, const char *want)
{
	for (int is_dry = 1; is_dry >= 0; is_dry--) {
		struct api_call call = { .client = cluster.client, .managers = client_config_of(cluster.client) };
		json_t *result = NULL;
		json_object_set_new(args, "dry_run", json_boolean(is_dry));
		const int code = operation_run(operation_lookup(name), &call, args, &result);
		const char *got = code == 0 ? json_get_text(result, "result") : call.err.text;
		ck_assert_msg(strncmp(got, want, strlen(want)) == 0, "%s, dry %d: wanted %s, got %s", name, is_dry, want, got);
		json_decref(result);
	}
	json_decref(args);
}

START_TEST(refusals_name_their_place_in_the_body)
{
	static const char *const rows[][3] = {
		{ "vip.put", "{'vip': '203.0.113.2', 'document': " VIP(1, "shop") "}", "vip: is 203.0.113.1, but the path" },
		{ "vip.put", "{'vip': 'web@bank', 'document': " VIP(1, "shop") "}", "tenant: is the string \"shop\", but" },
		{ "vip.put", "{'vip': 'web', 'document': " VIP(1, "shop") "}", "applied" },
		{ "vip.put", "{'vip': 'web@shop', 'document': {" SNAT "}}", "unchanged" },
		{ "transaction.apply", "{'vips': [" VIP(2, "bank") ", " VIP(1, "bank") "]}", "vips[1].tenant: " },
		{ "transaction.apply", "{'vips': [" VIP(1, "bank") "]}", "vips[0].tenant: " },
		{ "transaction.apply", "{'vips': [" VIP(2, "shop") ", " VIP(2, "shop") "]}",
		  "vips[1]: vip 203.0.113.2 is in vips[0]" },
		{ "transaction.apply", "{'vips': [" VIP(2, "shop") ", 7]}", "vips[1]: " },
		{ "transaction.apply", "{'vips': [{'tenant': 'shop', " SNAT "}]}", "vips[0].vip: is missing" },
		{ "transaction.apply", "{'vips': [" VIP(2, "shop") ", {'name': 'a', 'tenant': 'shop', " SNAT "}]}",
		  "vips[1].pool: " },
		{ "transaction.apply", "{'groups': [{'tenant': 'shop', 'group': 'a', 'rules': [{}]}]}",
		  "groups[0].rules[0].direction: " },
		{ "transaction.apply", "{'settings': {'walls': {'dips': 7}}}", "settings.walls.dips: " },
		{ "transaction.apply", "{'delete': {'vips': ['203.0.113.2', 'web']}}",
		  "delete.vips[0]: vip: 203.0.113.2 is not" },
		{ "transaction.apply", "{'delete': {'groups': ['shop/a']}}", "delete.groups[0]: " },
		{ "transaction.apply", "{'delete': {'groups': ['a']}}", "delete.groups[0]: " },
		{ "transaction.apply", "{'delete': {'vip': []}}", "delete.vip: " },
		{ "transaction.apply", "{'delete': {'vips': ['web']}, 'vips': [" VIP(1, "shop") "]}",
		  "delete.vips: 203.0.113.1 also" },
		{ "transaction.apply", "{'delete': {'vips': ['web']}, 'tenant': 'bank'}", "delete.vips: 203.0.113.1 does not" },
		{ "transaction.apply", "{'prune': true}", "vips: is missing" },
		{ "transaction.apply", "{'vips': [" VIP(2, "shop") "], 'if_versions': {'vips': {'web': 0}}}",
		  "if_versions: vip: " },
		{ "transaction.apply", "{'vips': [" VIP(2, "shop") "], 'if_versions': {'vips': {'api': 3}}}",
		  "if_versions.vips.api: " },
		{ "transaction.apply", "{'vips': [" VIP(2, "shop") "], 'if_versions': {'vips': {'api': 0}}}", "applied" },
		{ "transaction.apply", "{'vips': [], 'prune': true, 'delete': {'vips': ['web', 'web@shop']}}", "applied" },
		{ "transaction.apply", "{}", "unchanged" },
		{ "vip.give", "{'vip': '2001:db8:f::/64', 'dip': '2001:db8:1::1', 'tenant': 'shop', 'as_is': true}", "given" },
		{ "vip.take", "{'vip': '2001:db8:f::/64'}", "deleted" },
	};
	cluster_begin(&cluster, 1);
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
		check_both(rows[i][0], json_of(rows[i][1]), rows[i][2]);
	setenv("ANANTA_MANAGERS", cluster.managers[0].api, 1);
	CHECK_RUN("ctl pool create p 203.0.113.9", 0, "created");
	check_both("vip.put", json_of("{'vip': 'a@shop', 'if_version': 0, 'document': {'pool': 'p', " SNAT "}}"),
	           "applied");
	CHECK_RUN("ctl vip history a -o json", 0, "version");
	json_t *history = json_of(ctl_output);
	json_t *args = json_of("{'vip': 'a@shop', 'document': {'pool': 'p', 'drain_s': 9, " SNAT "}}");
	json_object_set(args, "if_version", json_object_get(json_array_get(history, 0), "version"));
	check_both("vip.put", args, "applied");
	json_decref(history);
	cluster_end(&cluster);
}
END_TEST

// More than a message holds. No VIP has the addresses of the versions.
static json_t *make_large(int n_vips, int n_versions, int version)
{
	char text[IP_ADDR_TEXT_BYTES];
	json_t *dips = json_array();
	json_t *vips = json_array();
	json_t *versions = json_object();
	for (int i = 1; i <= 250; i++)
		json_array_append_new(dips, json_pack("{s:o, s:i}", "dip", json_sprintf("2001:db8:1::%x", i), "port", 8080));
	for (int i = 1; i <= n_vips; i++)
		json_array_append_new(vips, json_pack("{s:o, s:s, s:[{s:s, s:s, s:i, s:O}]}", "vip",
		                                      json_sprintf("2001:db8:f::%x", i), "tenant", "shop", "endpoints", "name",
		                                      "web", "protocol", "tcp", "port", 80, "dips", dips));
	for (int i = 1; i <= n_versions; i++) {
		(void)text_format(text, sizeof text, "2001:db8:e::%x", i);
		json_object_set_new(versions, text, json_integer(version));
	}
	json_decref(dips);
	return json_pack("{s:o, s:{s:o}}", "vips", vips, "if_versions", "vips", versions);
}

START_TEST(a_transaction_in_parts_keeps_its_quota_and_its_versions)
{
	cluster_begin(&cluster, 1);
	setenv("ANANTA_MANAGERS", cluster.managers[0].api, 1);
	CHECK_RUN("ctl tenant set shop --max-vips 170", 0, "shop");
	check_both("transaction.apply", make_large(1, TRANSACTION_VERSIONS_MAX + 1, 0), "if_versions: must name at most");
	check_both("transaction.apply", make_large(171, TRANSACTION_VERSIONS_MAX, 0), "tenant \"shop\" would have 171");
	check_both("transaction.apply", make_large(170, TRANSACTION_VERSIONS_MAX, 5), "if_versions: vip: 2001:db8:e::1 ");
	check_both("transaction.apply", make_large(170, TRANSACTION_VERSIONS_MAX, 0), "applied");
	json_t *list = json_array();
	while (json_array_size(list) <= TRANSACTION_DELETIONS_MAX)
		json_array_append_new(list, json_string("2001:db8:f::1"));
	check_both("transaction.apply", json_pack("{s:{s:O}}", "delete", "vips", list), "delete.vips: must have at most");
	json_array_remove(list, 0);
	check_both("transaction.apply", json_pack("{s:{s:o}}", "delete", "vips", list), "applied");
	cluster_end(&cluster);
}
END_TEST

SUITE_MAIN("changes", refusals_name_their_place_in_the_body, a_transaction_in_parts_keeps_its_quota_and_its_versions)
