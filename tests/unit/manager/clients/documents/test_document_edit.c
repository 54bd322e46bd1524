// An assignment changes one value of a document, the comparison names that value, and YAML keeps the document.
#include <stdlib.h>
#include <string.h>

#include "common/base/text.h"
#include "manager/clients/documents/document_diff.h"
#include "manager/clients/documents/document_edit.h"
#include "manager/clients/documents/document_schema.h"
#include "manager/clients/documents/json_values.h"
#include "manager/clients/documents/vip_json.h"
#include "manager/clients/documents/yaml_print.h"
#include "manager/clients/documents/yaml_tree.h"
#include "tests/support/suite.h"
#include "tests/support/vip_builder.h"

static const char *const documents[] = {
	[OBJECT_VIP] = "{tenant: shop, labels: {env: test}, endpoints: ["
				   "{name: web, protocol: tcp, port: 80, probe: {type: tcp, up: 2}, allow: [10.0.0.0/8, 192.0.2.1/32],"
				   " dips: [{dip: 10.1.1.11, weight: 5}, {dip: '2001:db8::1'}]},"
				   "{name: dns, protocol: udp, port: 53, dips: [{dip: 10.1.1.11, port: 5353}]}]}",
	[OBJECT_POOL] = "{pool: p, addresses: [192.0.2.16-192.0.2.31], announce: [{by: segment}, {by: bgp, peers: [a]}]}",
	[OBJECT_GROUP] = "{rules: [{direction: in, prefix: 10.0.0.0/8, protocol: tcp, ports: 22}, {direction: out, prefix: "
					 "10.0.0.0/8}]}",
};

static json_t *read_yaml(const char *text)
{
	json_t *root;
	struct error err = { 0 };
	ck_assert_msg(yaml_tree_read(text, strlen(text), &root, &err) == 0, "%s: %s", text, err.text);
	return root;
}

static int assign(enum object_kind kind, json_t *document, const char *assignment, json_t *warnings, struct error *err)
{
	json_t *schema = document_schema_of(kind);
	struct document_editor editor = { schema, document_record_of(kind), .warnings = warnings };
	const int code = document_edit_apply(&editor, document, assignment, err);
	json_decref(schema);
	return code;
}

// Writes the assignment's refusal, or else all its changes and warnings.
static void describe_edit(enum object_kind kind, const char *assignment, char *buf, size_t size)
{
	char line[DOCUMENT_CHANGE_BYTES];
	struct error err;
	json_t *before = read_yaml(documents[kind]);
	json_t *after = json_deep_copy(before);
	json_t *warnings = json_array();
	const int code = assign(kind, after, assignment, warnings, &err);
	json_t *changes = document_diff(before, code == 0 ? after : before);
	(void)text_copy(buf, size, err.text);
	for (size_t i = 0; i < json_array_size(changes); i++)
		(void)text_format(buf + strlen(buf), size - strlen(buf), "%s%s", i > 0 ? "; " : "",
		                  document_format_change(json_array_get(changes, i), line));
	if (json_array_size(warnings) > 0)
		(void)text_copy(buf + strlen(buf), size - strlen(buf), json_string_value(json_array_get(warnings, 0)));
	json_decref(changes);
	json_decref(warnings);
	json_decref(after);
	json_decref(before);
}

#define NO_ITEM " cannot be an item of this list; `show -o yaml` prints its items"

static const struct {
	enum object_kind kind;
	const char *assignment;
	const char *outcome;
} edits[] = {
	{ OBJECT_VIP, "limits.pps=100", "+ limits.pps: 100" },
	{ OBJECT_VIP, "labels.app.kubernetes.io/name=80", "+ labels.app.kubernetes.io/name: 80" },
	{ OBJECT_VIP, "labels.env=default", "labels.env: test -> default" },
	{ OBJECT_VIP, "labels.env=-", "- labels.env: test" },
	{ OBJECT_VIP, "labels-=env", "- labels.env: test" },
	{ OBJECT_VIP, "probe.up=3", "endpoints[web].probe.up: 2 -> 3" },
	{ OBJECT_VIP, "probe.up=default", "- endpoints[web].probe.up: 2" },
	{ OBJECT_VIP, "endpoints.dns.probe.type=dns", "+ endpoints[dns].probe.type: dns" },
	{ OBJECT_VIP, "endpoints[53/udp].port=54", "endpoints[dns].port: 53 -> 54" },
	{ OBJECT_VIP, "endpoints[1].port=54", "endpoints[dns].port: 53 -> 54" },
	{ OBJECT_VIP, "endpoints[80].dips[2001:DB8:0::1].weight=2", "+ endpoints[web].dips[2001:db8::1].weight: 2" },
	{ OBJECT_VIP, "dips[10.1.1.11].weight=5", "+ endpoints[dns].dips[10.1.1.11].weight: 5" },
	{ OBJECT_VIP, "endpoints[web].dips[2001:db8::1].weight=2", "+ endpoints[web].dips[2001:db8::1].weight: 2" },
	{ OBJECT_VIP, "dips[2001:db8::1].weight=2", "+ endpoints[web].dips[2001:db8::1].weight: 2" },
	{ OBJECT_VIP, "allow+=10.0.0.0/8", "+ endpoints[dns].allow: [\"10.0.0.0/8\"]" },
	{ OBJECT_VIP, "endpoints[web].allow-=192.0.2.1", "- endpoints[web].allow[192.0.2.1/32]" },
	{ OBJECT_VIP, "endpoints[web].allow-=192.0.2.2", "endpoints[web].allow: 192.0.2.2 is not in the list" },
	{ OBJECT_VIP, "allow-=192.0.2.1", "- endpoints[web].allow[192.0.2.1/32]" },
	{ OBJECT_VIP, "endpoints-=53",
	  "- endpoints[dns]: "
	  "{\"name\":\"dns\",\"protocol\":\"udp\",\"port\":53,\"dips\":[{\"dip\":\"10.1.1.11\",\"port\":5353}]}" },
	{ OBJECT_VIP, "endpoints-=53/tcp", "endpoints: 53/tcp is not in the list" },
	{ OBJECT_VIP, "endpoints-=53:54", "endpoints: 53:54 is not in the list" },
	{ OBJECT_VIP, "endpoints-=1", "endpoints: 1 is not in the list" },
	{ OBJECT_VIP, "endpoints-=53:x", "endpoints: \"53:x\"" NO_ITEM },
	{ OBJECT_VIP, "endpoints[udp/53:5353].port=54", "endpoints[dns].port: 53 -> 54" },
	{ OBJECT_VIP, "dips-=10.1.1.11:5353", "- endpoints[dns].dips[10.1.1.11]: {\"dip\":\"10.1.1.11\",\"port\":5353}" },
	{ OBJECT_VIP, "dips-=10.1.1.11:1", "dips: 10.1.1.11:1 is not in the list" },
	{ OBJECT_VIP, "dips-=[2001:DB8::1],10.1.1.99",
	  "- endpoints[web].dips[2001:db8::1]: {\"dip\":\"2001:db8::1\"}dips: 10.1.1.99 is not in the list" },
	{ OBJECT_VIP, "dips-=10.1.1", "dips: \"10.1.1\"" NO_ITEM },
	{ OBJECT_VIP, "dips+=10.1.1.11", "" },
	{ OBJECT_VIP, "endpoints[dns].dips+=10.1.1.12",
	  "+ endpoints[dns].dips[10.1.1.12]: {\"dip\":\"10.1.1.12\",\"port\":5353}" },
	{ OBJECT_VIP, "endpoints[web].dips+=10.1.1.11:81",
	  "+ endpoints[web].dips[10.1.1.11:81]: {\"dip\":\"10.1.1.11\",\"port\":81}" },
	{ OBJECT_VIP, "endpoints[web].dips+=[2001:db8::1]:81",
	  "+ endpoints[web].dips[[2001:db8::1]:81]: {\"dip\":\"2001:db8::1\",\"port\":81}" },
	{ OBJECT_VIP, "endpoints[web].dips[[2001:db8::1]].weight=2", "+ endpoints[web].dips[2001:db8::1].weight: 2" },
	{ OBJECT_VIP, "dips[10.1.1.11:5353].probe=none", "+ endpoints[dns].dips[10.1.1.11].probe.type: none" },
	{ OBJECT_VIP, "dips[10.1.1.11:5353].probe=-", "" },
	{ OBJECT_VIP, "dips+=10.1.1.12:81",
	  "dips: the VIP has several endpoints; omit the port, or choose one, like endpoints[80].dips" },
	{ OBJECT_VIP, "allow-=office", "allow: \"office\"" NO_ITEM },
	{ OBJECT_VIP, "allow-=10.0.0.1/8", "allow: \"10.0.0.1/8\"" NO_ITEM },
	{ OBJECT_VIP, "snat.dips-=10.1.1", "snat.dips: \"10.1.1\"" NO_ITEM },
	{ OBJECT_VIP, "limit.bbps=1", "limit.bbps: there is no field \"limit\"; did you mean limits.bps?" },
	{ OBJECT_POOL, "addresses-=all", "addresses: \"all\"" NO_ITEM },
	{ OBJECT_POOL, "announce-=ospf", "announce: \"ospf\"" NO_ITEM },
	{ OBJECT_POOL, "tenants-=shop", "tenants: shop is not in the list" },
	{ OBJECT_GROUP, "rules-=ssh", "rules: \"ssh\"" NO_ITEM },
	{ OBJECT_GROUP, "rules+={ports: '22', direction: IN, protocol: 6, prefix: 10.0.0.0/8}", "" },
	{ OBJECT_GROUP, "rules-={direction: sideways}", "rules: direction: must be \"in\" or \"out\", got \"sideways\"" },
	{ OBJECT_VIP, "weight=", "weight: the value is missing; weight=- removes it" },
	{ OBJECT_VIP, "weight+=1", "weight: is not a list; use weight=VALUE" },
	{ OBJECT_VIP, "wieght=1", "wieght: there is no field \"wieght\"; did you mean weight?" },
	{ OBJECT_VIP, "pps=1", "pps: there is no field \"pps\" here; did you mean limits.pps?" },
	{ OBJECT_VIP, "endpoints[www].port=1",
	  "endpoints[www].port: endpoints has no item or field \"www\"; its items are [web] [dns]" },
	{ OBJECT_VIP, "endpoints[web.port=1", "endpoints[web.port: is not a path, like endpoints[http].probe.port" },
	{ OBJECT_VIP, "weight", "expected PATH=VALUE, PATH+=VALUE or PATH-=VALUE, got \"weight\"" },
	{ OBJECT_POOL, "announce[bgp].communities=1:2", "+ announce[bgp].communities: [\"1:2\"]" },
	{ OBJECT_POOL, "addresses-=192.0.2.16/28", "- addresses[192.0.2.16-192.0.2.31]" },
	{ OBJECT_POOL, "addresses+=192.0.2.16/28", "" },
	{ OBJECT_GROUP, "rules-=1", "- rules[1]: {\"direction\":\"out\",\"prefix\":\"10.0.0.0/8\"}" },
	{ OBJECT_GROUP, "rules+={direction: out, prefix: 10.0.0.0/8}", "" },
	{ OBJECT_GROUP, "rules+={direction: in}", "+ rules[2]: {\"direction\":\"in\"}" },
};

START_TEST(an_assignment_changes_what_it_names_and_nothing_else)
{
	char outcome[1000];
	for (size_t i = 0; i < sizeof edits / sizeof *edits; i++) {
		describe_edit(edits[i].kind, edits[i].assignment, outcome, sizeof outcome);
		ck_assert_msg(strcmp(outcome, edits[i].outcome) == 0, "%s gave: %s", edits[i].assignment, outcome);
	}
}
END_TEST

START_TEST(a_list_takes_4096_items_at_once)
{
	static char text[40000];
	for (int n = 4096; n <= 4097; n++) {
		struct error err;
		json_t *pool = json_object();
		size_t length = (size_t)sprintf(text, "tenants=t0");
		for (int i = 1; i < n; i++)
			length += (size_t)sprintf(text + length, ",t%d", i);
		ck_assert_int_eq(assign(OBJECT_POOL, pool, text, NULL, &err), n == 4096 ? 0 : ERR_INVALID);
		ck_assert_uint_eq(json_array_size(json_object_get(pool, "tenants")), n == 4096 ? 4096 : 0);
		json_decref(pool);
	}
}
END_TEST

START_TEST(the_work_grows_with_the_items_and_has_a_limit)
{
	static char text[100000];
	struct error err;
	json_auto_t *vip = read_yaml(documents[OBJECT_VIP]);
	json_auto_t *schema = document_schema_of(OBJECT_VIP);
	struct document_editor editor = { .schema = schema, .record = &vip_record };
	size_t length = (size_t)sprintf(text, "deny+=10.0.0.0/24");
	for (int i = 1; i < 4096; i++)
		length += (size_t)sprintf(text + length, ",10.%d.%d.0/24", i / 256, i % 256);
	for (const char *sign = "++-"; *sign != '\0'; sign++) {
		text[strlen("deny")] = *sign;
		ck_assert_int_eq(document_edit_apply(&editor, vip, text, &err), 0);
		const json_t *endpoint = json_array_get(json_object_get(vip, "endpoints"), 1);
		ck_assert_uint_eq(json_array_size(json_object_get(endpoint, "deny")), *sign == '+' ? 4096 : 0);
	}
	ck_assert_uint_lt(editor.n_steps, 3ul * 4096 * 16); // comparing all pairs would take 4,096 steps for each item
	text[strlen("deny")] = '+';
	int n = 0;
	while (n < 256 && document_edit_apply(&editor, vip, text, &err) == 0)
		n++;
	ck_assert_msg(n > 8 && strstr(err.text, "too many values") != NULL, "%d: %s", n, err.text);
}
END_TEST

// Changes each number of the document, and counts them.
static size_t raise_numbers(json_t *value)
{
	size_t n = json_is_integer(value) && json_integer_set(value, json_integer_value(value) + 1) == 0;
	for (size_t i = 0; i < json_array_size(value); i++)
		n += raise_numbers(json_array_get(value, i));
	for (void *at = json_object_iter(value); at != NULL; at = json_object_iter_next(value, at))
		n += raise_numbers(json_object_iter_value(at));
	return n;
}

START_TEST(the_path_of_each_difference_can_be_assigned)
{
	unsigned seed = 1;
	for (unsigned n = 1; n < 60; n++) {
		struct error err;
		char assignment[400];
		struct vip_config *vip = test_random_vip(&seed, n);
		json_t *document = vip_json_make(vip);
		json_t *wanted = json_deep_copy(document);
		const size_t n_raised = raise_numbers(wanted);
		json_t *changes = document_diff(document, wanted);
		ck_assert_uint_eq(json_array_size(changes), n_raised);
		for (size_t i = 0; i < n_raised; i++) {
			const json_t *change = json_array_get(changes, i);
			(void)text_format(assignment, sizeof assignment, "%s=%llu", json_get_text(change, "field"),
			                  (unsigned long long)json_get_number(change, "to"));
			ck_assert_msg(assign(OBJECT_VIP, document, assignment, NULL, &err) == 0, "%s", err.text);
		}
		ck_assert(json_equal(document, wanted));
		json_decref(changes);
		json_decref(wanted);
		json_decref(document);
		vip_config_destroy(vip);
	}
}
END_TEST

static void check_yaml_keeps(json_t *document)
{
	char *text = NULL;
	size_t n = 0;
	FILE *out = open_memstream(&text, &n);
	ck_assert(yaml_print(document, out) && fclose(out) == 0);
	json_t *again = read_yaml(text);
	ck_assert_msg(json_equal(again, document), "%s", text);
	json_decref(again);
	json_decref(document);
	free(text);
}

START_TEST(printed_yaml_reads_as_the_same_document)
{
	unsigned seed = 1;
	check_yaml_keeps(json_pack("{s:[s, s, s, s, s, s, s, s, s, n, b, [], {}]}", "no", "80", "true", "null", "", "*",
	                           "1.5", "::1", "a: b #c", "two\nlines ", true));
	for (unsigned n = 1; n < 100; n++) {
		struct vip_config *vip = test_random_vip(&seed, n);
		check_yaml_keeps(vip_json_make(vip));
		vip_config_destroy(vip);
	}
}
END_TEST

SUITE_MAIN("document_edit", an_assignment_changes_what_it_names_and_nothing_else, a_list_takes_4096_items_at_once,
           the_work_grows_with_the_items_and_has_a_limit, the_path_of_each_difference_can_be_assigned,
           printed_yaml_reads_as_the_same_document)
