// What is exported reads back to the same, whatever it is; and documents that are wrong are refused with file and field.
#include "tests/support/suite.h"

#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "common/io/json/json_text.h"
#include "common/model/limits.h"
#include "manager/clients/documents/counts.h"
#include "manager/clients/documents/config_diff.h"
#include "tests/support/vip_builder.h"

static char dir[64];

static void make_dir(void)
{
	(void)text_format(dir, sizeof dir, "/tmp/test-config-files-XXXXXX");
	ck_assert_ptr_nonnull(mkdtemp(dir));
}

static void remove_dir(void)
{
	char command[96];
	(void)text_format(command, sizeof command, "rm -r %s", dir);
	ck_assert_int_eq(system(command), 0);
}

static void fill(struct store *s, unsigned *seed)
{
	store_init(s);
	unsigned n = (unsigned)rand_r(seed) % 20;
	for (unsigned i = 0; i < n; i++) {
		struct change put = test_put_vip(test_random_vip(seed, (unsigned)rand_r(seed) % 200));
		ck_assert_int_eq(store_apply(s, &put), 0);
	}
	if (rand_r(seed) % 2 == 0) {
		s->has_settings = true;
		s->settings.snat_log_s = 1 + (uint32_t)rand_r(seed) % 1000;
	}
}

static bool config_is_same(const struct store *a, const struct store *b)
{
	if (a->vips.n != b->vips.n || a->groups.n != b->groups.n || !cluster_settings_equal(&a->settings, &b->settings))
		return false;
	for (uint32_t i = 0; i < a->vips.n; i++)
		if (!vip_config_equal(store_vip(a, i), store_vip(b, i)))
			return false;
	for (uint32_t i = 0; i < a->groups.n; i++)
		if (!security_group_equal(store_group(a, i), store_group(b, i)))
			return false;
	return true;
}

// Applied to nothing, with everything else pruned, it is the same again.
static void check_same(const struct store *s, const struct config_set *set)
{
	struct store again;
	struct config_diff d;
	struct config_scope scope = { .prunes = true };
	store_init(&again);
	ck_assert_int_eq(config_diff_make(&again, set, &scope, &d, NULL), 0);
	ck_assert_uint_eq(d.n_unchanged, 0);
	for (uint32_t i = 0; i < d.changes.n; i++)
		ck_assert_int_eq(store_apply(&again, &d.changes.items[i]), 0);
	ck_assert(config_is_same(s, &again));
	config_diff_fini(&d);
	ck_assert_int_eq(config_diff_make(s, set, &scope, &d, NULL), 0);
	ck_assert_uint_eq(d.changes.n, 0);
	ck_assert_uint_eq(d.n_unchanged, s->vips.n);
	config_diff_fini(&d);
	store_fini(&again);
}

static void check_document(const struct store *s)
{
	struct config_set set;
	struct error err = { 0 };
	json_t *document = config_set_make(s, (struct export_extent){ 0 });
	char *text = json_dumps(document, 0);
	ck_assert_msg(config_set_parse(text, strlen(text), "all.json", &set, &err) == 0, "%s", err.text);
	check_same(s, &set);
	config_set_fini(&set);
	free(text);
	json_decref(document);
}

static void check_files(const struct store *s)
{
	struct config_set set;
	struct error err = { 0 };
	uint32_t n_files;
	const char *const paths[] = { dir };
	make_dir();
	ck_assert_msg(config_files_write(s, (struct export_extent){ 0 }, dir, &n_files, &err) == 0, "%s", err.text);
	ck_assert_uint_eq(n_files, s->vips.n + s->has_settings);
	int code = config_files_read(paths, 1, NULL, &set, &err);
	if (n_files == 0) {
		ck_assert_int_eq(code, ERR_INVALID);
	} else {
		ck_assert_msg(code == 0, "%s", err.text);
		check_same(s, &set);
		config_set_fini(&set);
	}
	remove_dir();
}

static uint32_t count_deletions(const struct store *s, struct config_scope scope)
{
	struct config_diff d;
	ck_assert_int_eq(config_diff_make(s, &(struct config_set){ 0 }, &scope, &d, NULL), 0);
	const uint32_t n = d.changes.n;
	config_diff_fini(&d);
	return n;
}

// Commands fetch only what is in their scope, but the difference must not rely on that.
START_TEST(only_pruning_deletes_and_only_in_its_scope)
{
	struct store s;
	store_init(&s);
	const char *const dips[] = { "10.1.1.1", NULL };
	struct change of_shop = test_put_vip(test_vip("203.0.113.1", "shop", dips));
	struct change of_bank = test_put_vip(test_vip("203.0.113.2", "bank", dips));
	ck_assert(store_apply(&s, &of_shop) == 0 && store_apply(&s, &of_bank) == 0);
	ck_assert_uint_eq(count_deletions(&s, (struct config_scope){ 0 }), 0);
	ck_assert_uint_eq(count_deletions(&s, (struct config_scope){ .prunes = true }), 2);
	ck_assert_uint_eq(count_deletions(&s, (struct config_scope){ .prunes = true, .tenant = "shop" }), 1);
	ck_assert_uint_eq(count_deletions(&s, (struct config_scope){ .prunes = true, .owner = "ci" }), 0);
	store_fini(&s);
}
END_TEST

START_TEST(what_is_exported_reads_back_to_the_same)
{
	unsigned seed = test_seed();
	for (int i = 0; i < 100; i++) {
		struct store s;
		fill(&s, &seed);
		check_document(&s);
		check_files(&s);
		store_fini(&s);
	}
}
END_TEST

START_TEST(a_document_that_is_wrong_is_refused_with_its_field)
{
#define V(n) "{\"vip\":\"203.0.113." n "\",\"tenant\":\"t\",\"snat\":{\"dips\":[\"10.1.1.1\"]}}"
	static const struct {
		const char *name;
		const char *text;
		const char *sentence; // NULL: it is fine
	} rows[] = {
		{ "a.json", V("1"), NULL },
		{ "a.json", "[" V("1") "," V("2") "]", NULL },
		{ "a.json", "[]", NULL },
		{ "a.json", "{\"vips\":[" V("1") "],\"settings\":{}}", NULL },
		{ "d/settings.json", "{\"snat\":{\"log_s\":5}}", NULL },
		{ "d/settings.json", "{\"settings\":{\"snat\":{\"log_s\":5}}}", NULL },
		{ "a.json", "{\"snat\":{\"log_s\":5}}", NULL },
		{ "a.json", "{\"tenant\":\"t\",\"snat\":{}}", "dips" },
		{ "a.json", "{}", "got an empty object" },
		{ "a.json", "7", "line 1" },
		{ "a.json", "[7]", "[0]" },
		{ "a.json", "[" V("1") "," V("300") "]", "[1].vip: " },
		{ "a.json", "[" V("1") "," V("1") "]", "a.json: vip 203.0.113.1 is in a.json already" },
		{ "a.json", "{\"vips\":{}}", "vips: " },
		{ "a.json", "{\"vips\":[{\"vip\":\"1.2.3.4\",\"tenant\":\"t\",\"snat\":{}}]}", "vips[0].snat.dips: " },
		{ "a.json", "{\"settings\":{\"snat\":{\"x\":1}}}", "settings.snat.x" },
		{ "a.json", "{\"settings\":7}", "settings" },
		{ "a.json", "{", "line 1" },
	};
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		struct config_set set;
		struct error err = { 0 };
		int code = config_set_parse(rows[i].text, strlen(rows[i].text), rows[i].name, &set, &err);
		ck_assert_msg((code == 0) == (rows[i].sentence == NULL), "%s: %s", rows[i].text, err.text);
		if (code == 0)
			config_set_fini(&set);
		else
			ck_assert_msg(strstr(err.text, rows[i].sentence) != NULL, "%s: %s", rows[i].text, err.text);
	}
}
END_TEST

START_TEST(a_vip_that_is_in_two_files_is_refused_with_both_names)
{
	char path[2][sizeof dir + 8];
	struct config_set set;
	struct error err = { 0 };
	const char *const paths[] = { dir };
	make_dir();
	for (int i = 0; i < 2; i++) {
		(void)snprintf(path[i], sizeof path[i], "%s/%c.json", dir, 'a' + i);
		FILE *file = fopen(path[i], "w");
		ck_assert_ptr_nonnull(file);
		fputs(V("1"), file);
		fclose(file);
	}
	ck_assert_int_eq(config_files_read(paths, 1, NULL, &set, &err), ERR_INVALID);
	ck_assert_msg(strstr(err.text, "b.json: vip 203.0.113.1 is in ") != NULL &&
	                  strstr(err.text, "a.json already") != NULL,
	              "%s", err.text);
	remove_dir();
}
END_TEST

// The export after applying the text must contain the words.
static void check_read(const char *text, const char *words)
{
	struct config_set set;
	struct config_diff d;
	struct store s;
	struct error err = { 0 };
	ck_assert_msg(config_set_parse(text, strlen(text), "-", &set, &err) == 0, "%.200s: %s", text, err.text);
	store_init(&s);
	ck_assert_int_eq(config_diff_make(&s, &set, &(struct config_scope){ 0 }, &d, NULL), 0);
	for (uint32_t i = 0; i < d.changes.n; i++)
		ck_assert_int_eq(store_apply(&s, &d.changes.items[i]), 0);
	json_t *all = config_set_make(&s, (struct export_extent){ 0 });
	char *printed = json_dumps(all, JSON_COMPACT);
	ck_assert_msg(strstr(printed, words) != NULL, "%.200s: %.900s", text, printed);
	free(printed);
	json_decref(all);
	config_diff_fini(&d);
	config_set_fini(&set);
	store_fini(&s);
}

static void check_refused(const char *text, const char *words)
{
	struct config_set set;
	struct error err = { 0 };
	ck_assert_msg(config_set_parse(text, strlen(text), "-", &set, &err) != 0 && strstr(err.text, words) != NULL,
	              "%.200s: %s", text, err.text);
}

START_TEST(the_output_of_tools_is_read)
{
	static const char *const rows[][2] = {
		{ "vip: 192.0.2.1\ntenant: t\nsnat: {dips: [10.0.0.1]}\nlimits: {bps: 2.5e+07, pps: 300.0}",
		  "\"pps\":300,\"bps\":25000000" },
		{ "group: 1e5\ntenant: 1.0\nrules: []", "\"group\":\"1e5\",\"tenant\":\"1.0\"" },
		{ "%TAG !y! tag:yaml.org,2002:\n---\nkeys: {rotate_s: !y!int 77}", "\"rotate_s\":77" },
		{ "\"keys\":\n  \"rotate_s\": ! \"77\"", "\"rotate_s\":77" },
		{ "keys: {rotate_s: 0.0}", "\"rotate_s\":0" },
		{ "vip: 192.0.2.1\ntenant: t\nendpoints:\n- &e {name: a, protocol: tcp, port: 1, dips: []}\n- !!map {!!merge "
		  "<<: *e, name: !!str 7, port: !!int \"2\"}",
		  "\"name\":\"7\",\"protocol\":\"tcp\",\"port\":2" },
		{ "vip: 192.0.2.1\ntenant: t\nendpoints:\n- &e {name: a, protocol: tcp, port: 1, dips: []}\n- {<<: *e, name: "
		  "b, port: 2, probe: {type: http, expect: 204}}",
		  "\"204-204\"" },
		{ "vip: 192.0.2.1\ntenant: t\nsnat: {dips: [10.0.0.1]}\n\"vm\": null\ndrain_s: ~\nlimits:\nendpoints:\n",
		  "\"drain_s\":3600" },
		{ "---\n# Source: a\n---\nvips: []\ngroups:\n- {\"group\": \"a\", \"tenant\": \"t\", \"rules\": []}\n---\n- "
		  "{\"group\": \"b\", \"tenant\": \"t\", \"rules\": []}\n---\nkeys: {rotate_s: 77}",
		  "\"rotate_s\":77" },
		{ "groups: &all\n- {\"group\": \"a\", \"tenant\": \"t\", \"rules\": []}", "\"group\":\"a\"" },
		{ "# a\342\200\250\r\ngroup: a\ntenant: t\nrules: []\n", "\"group\":\"a\"" },
		{ "{\"group\": \"a\", \"tenant\": \"t\", \"rules\": []}\n[{\"group\": \"b\", \"tenant\": \"t\", "
		  "\"rules\": []}]{\"settings\": null, \"groups\": [{\"group\": \"c\", \"tenant\": \"t\", \"rules\": []}]}",
		  "\"group\":\"c\"" },
		{ "[{\"groups\": [{\"group\": \"a\", \"tenant\": \"t\", \"rules\": []}]}, [{\"group\": \"b\", \"tenant\": "
		  "\"t\", \"rules\": []}]]",
		  "\"group\":\"b\"" },
	};
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
		check_read(rows[i][0], rows[i][1]);
}
END_TEST

START_TEST(ambiguous_input_is_refused_with_its_value_and_place)
{
	static const char *const rows[][2] = {
		{ "vip: 192.0.2.1\ntenant: t\n# a\342\200\251weight: 3", "line 3, column 4: invisible line break U+2029" },
		{ "vip: 192.0.2.1\ntenant: t\n# a\302\205weight: 3", "U+0085" },
		{ "vip: 192.0.2.1\ntenant: t\n# a\rweight: 3", "U+000D" },
		{ "vips: []\n\357\273\277---\nvips: []", "line 2, column 1: a byte order mark inside the file" },
		{ "[]\r\n\357\273\277[]", "line 2, column 1: a byte order mark inside the file" },
		{ "vips: []\n# caf\351\n", "save the file as UTF-8" },
		{ "{\"vips\": [],\n\"caf\351\": 1}", "save the file as UTF-8" },
		{ "vip: 192.0.2.1\342\201\240", "\\xe2\\x81\\xa0" },
		{ "group: a\302\255\ntenant: t\nrules: []\n", "got \"a\\xc2\\xad\"" },
		{ "vip: 192.0.2.1\ntenant: t\nsnat: {dips: [10.0.0.1]}\nweight: 1.000", "got the string \"1.000\"" },
		{ "vip: 192.0.2.1\ntenant: t\nsnat: {dips: [10.0.0.1]}\nweight: 1.55e+01", "got the string \"1.55e+01\"" },
		{ "vip: 192.0.2.1\ntenant: t\nvm: {dip: 10.0.0.1, allow: null}", "vm.allow: is null" },
		{ "rules:\n- ports:\n", "got nothing for ports" },
		{ "group: a\ntenant: t\nrules:\n- {direction: in, prefix: null, group: b}\n- {direction: in, group: null}",
		  "rules[1].group: is null" },
		{ "{\"vips\": null}", "got only null" },
		{ "snat:", "snat: unknown field" },
		{ "addresses: [192.0.2.16/28]", "pool: is missing" },
		{ "name: public\naddresses: [192.0.2.16/28]\ntenants: [shop]", "pool: is missing" },
		{ "group: a\ntenant: t\nrules: []\n---\napiVersion: v1\nkind: Service", "got a Kubernetes Service" },
		{ "group: a\ntenant: t\nrules: []\n---\ngroups:\n- {\"group\": \"b\", \"tenant\": \"t\", \"rules\": []}\n- "
		  "group: 7",
		  "line 7, column 10: [1].groups[1].group: " },
		{ "{\"vips\": [\"@{vip=192.0.2.1}\"]}", "-Depth" },
		{ "%TAG ! a\n---\ngroup: !b c", "line 3, column 8: unsupported tag ab" },
		{ "{\"vips\": [],\n\"vips\": []}", "line 2, column 6: duplicate" },
		{ "{\"groups\": [{\"group\": \"a\", \"tenant\": \"t\", \"rules\": []}", "got the end of the file" },
		{ "[{\"group\": \"a\", \"tenant\": \"t\", \"rules\": []},\n]",
		  "line 2, column 1: unexpected token near ']'; remove the comma" },
	};
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
		check_refused(rows[i][0], rows[i][1]);
}
END_TEST

// Each "@" in the middle part becomes the number of the repetition. The text holds until the next call.
static const char *repeat(const char *head, const char *middle, unsigned n, const char *tail)
{
	static char text[DOCUMENT_BYTES_MAX + 4096];
	char *end = stpcpy(text, head);
	for (unsigned i = 0; i < n; i++) {
		for (const char *c = middle; *c != '\0'; c++) {
			*end = *c;
			end += *c == '@' ? snprintf(end, 16, "%u", i) : 1;
		}
	}
	memcpy(end, tail, strlen(tail) + 1);
	return text;
}

// Most of these documents are wrong too, so the message shows that the limit was found before they were read.
START_TEST(input_past_a_limit_is_refused_before_it_is_read)
{
	check_refused(repeat("[", "{\"vip\":1},", LIMIT_VIPS, "1]"), "[0].vip: ");
	check_refused(repeat("[", "{\"vip\":1},", LIMIT_VIPS + 1, "1]"), "at most 50000 VIPs");
	check_refused(repeat("", "- rules: []\n", LIMIT_GROUPS, ""), "[0].group: ");
	check_refused(repeat("", "- rules: []\n", LIMIT_GROUPS + 1, ""), "at most 20000 security groups");
	check_read(repeat("", "- {group: g@, tenant: t, rules: []}\n", LIMIT_GROUPS_PER_TENANT, ""), "g1023");
	check_refused(repeat("", "- {group: g@, tenant: t, rules: []}\n", LIMIT_GROUPS_PER_TENANT + 1, ""),
	              "[1024].tenant: a tenant has at most 1024");
	check_refused(repeat("- &g {group: g, tenant: t, rules: []}\n", "- {<<: *g, tenant: t@}\n", LIMIT_GROUPS, ""),
	              "at most 20000 security groups");
	check_refused(repeat("{\"a\":[", "null,", DOCUMENT_VALUES_MAX - 3, "1]}"), "a: unknown field");
	check_refused(repeat("{\"a\":[", "null,", DOCUMENT_VALUES_MAX - 2, "1]}"), DOCUMENT_TOO_MANY_VALUES);
	check_refused(repeat("{\"a\" [", "null,", DOCUMENT_VALUES_MAX, "1]}"), "':' expected");
	check_refused(repeat("{\"a\":\"", "xxxxxxxx", DOCUMENT_BYTES_MAX / 8, "\"}"), DOCUMENT_TOO_MANY_BYTES);
	check_refused(repeat("#", "xxxxxxxx", 600000, ""), "longer than 4 MiB");
	char *line = strdup(repeat("- 1 #", "x", 1018, "\n"));
	check_refused(repeat("a:\n", line, DOCUMENT_BYTES_MAX / 1024, ""), DOCUMENT_TOO_MANY_BYTES);
	free(line);
	check_refused(repeat("a:\n", "- 1\n", 32768, ""), "a: unknown field");
	check_refused(repeat("a:\n", "- 1\n", 32769, ""), "more than 32,768 entries");
	check_refused(repeat("", "[]", 150001, ""), "more than 150000 documents");
	char *anchor = strdup(repeat("- a: &a ", "x", 64000, "\n  b:\n"));
	check_refused(repeat(anchor, "  - *a\n", 400, ""), DOCUMENT_TOO_MANY_VALUES);
	check_refused(repeat(anchor, "- *a\n", 4000, ""), "4 million values");
	free(anchor);
	anchor = strdup(repeat("- &v {vip: 192.0.2.1, tenant: t, endpoints: [",
	                       "{name: e@, protocol: tcp, port: 1@, dips: []},", 20, "]}\n"));
	check_refused(repeat(anchor, "- [1, *v]\n", 8000, ""), "got the number 1");
	check_refused(repeat(anchor, "- [1, *v]\n", 8001, ""), "more than 160,000 endpoints");
	free(anchor);
	check_read(repeat("", "%TAG !t@! a\n", 16, "---\nvips: []\n...\n%TAG ! a\n---\nvips: []"), "vips");
	check_refused(repeat("", "%TAG !t@! a\n", 17, "---\nvips: []"), "line 1: a document has at most 16");
	check_read(repeat("%TAG ! ", "a", 249, "\n---\nvips: []"), "vips");
	check_refused(repeat("%TAG ! ", "a", 250, "\n---\nvips: []"), "of 256 bytes each");
}
END_TEST

// One such file expands to 69 MiB.
START_TEST(thousands_of_vips_may_share_an_anchor_up_to_the_size_of_a_transaction)
{
	char path[96];
	struct config_set set;
	struct error err = { 0 };
	const char *const paths[] = { path, path };
	char *first = strdup(repeat("- &v {vip: 192.0.2.1, tenant: t, endpoints: [",
	                            "{name: e@, protocol: tcp, port: 1@, dips: []},", 20, "]}\n"));
	make_dir();
	(void)text_format(path, sizeof path, "%s/a.yaml", dir);
	FILE *file = fopen(path, "w");
	ck_assert(file != NULL && fputs(repeat(first, "- {<<: *v, vip: '2001:db8::@'}\n", 5000, ""), file) >= 0 &&
	          fclose(file) == 0);
	free(first);
	ck_assert_int_eq(config_files_read(paths, 2, NULL, &set, &err), ERR_LIMIT);
	ck_assert_msg(strstr(err.text, "more than 128 MiB of documents") != NULL, "%s", err.text);
	remove_dir();
}
END_TEST

START_TEST(the_limits_of_a_document_do_not_add_up_over_a_file)
{
	char *first = strdup(repeat("groups:\n- &g {group: g, tenant: t, rules: [], status: {a: [", "1,", 1000, "]}}\n"));
	check_read(repeat(first, "- {<<: *g, group: g@}\n", 500, ""), "g499");
	free(first);
	char *group =
		strdup(repeat("{\"group\":\"g@\",\"tenant\":\"t\",\"rules\":[],\"status\":{\"a\":[", "null,", 1000, "1]}},"));
	check_read(repeat("{\"groups\":[", group, 500, V("1") "]}"), "g499");
	free(group);
}
END_TEST

START_TEST(the_census_counts_only_keys_of_documents)
{
	static const char text[] = "vip: a # vip: b\nsend: \"\\\" vip: c\"\n{\"rules\" :[], deny: [10.0.0.1, "
							   "'2001:db8::']}\nport: 1\nstatus: {vip: d}";
	struct census c = { 0 };
	census_add(&c, text, strlen(text), true); // it has no tenant
	census_add(&c, text, strlen(text), false);
	ck_assert(c.n_vips == 1 && c.n_groups == 1 && c.n_access == 2);
}
END_TEST

START_TEST(the_files_of_a_directory_are_counted_together)
{
	char path[96];
	struct config_set set;
	struct error err = { 0 };
	make_dir();
	for (int i = 0; i < 2; i++) { // a large file and a small one
		(void)text_format(path, sizeof path, "%s/%d.json", dir, i);
		FILE *file = fopen(path, "w");
		ck_assert(file != NULL && fputs(repeat("", "{\"rules\":1}", i == 0 ? LIMIT_GROUPS : 1, ""), file) >= 0 &&
		          fclose(file) == 0);
	}
	ck_assert_int_eq(config_files_read((const char *[]){ dir }, 1, NULL, &set, &err), ERR_LIMIT);
	remove_dir();
}
END_TEST

// Each VIP has a /20, except that the 50th has these DIPs.
static int parse_prefixes(unsigned n_vips, const char *dips, struct config_set *set, struct error *err)
{
	char *text;
	size_t n;
	FILE *file = open_memstream(&text, &n);
	for (unsigned i = 1; i <= n_vips; i++)
		fprintf(file, "- {name: v%u, tenant: shop, in: prod, snat: {dips: [%s]}}\n", i, i == 50 ? dips : "10.0.0.0/20");
	ck_assert_int_eq(fclose(file), 0);
	const int code = config_set_parse(text, n, "vips.yaml", set, err);
	free(text);
	return code;
}

// Only the expansion finds an overlap, so the error shows which came first.
START_TEST(the_prefixes_of_all_documents_are_counted_before_they_are_expanded)
{
	struct config_set set;
	struct error err;
	ck_assert_int_eq(parse_prefixes(6000, "10.0.0.0/24, 10.0.0.7", &set, &err), ERR_LIMIT);
	ck_assert_int_eq(parse_prefixes(60, "10.0.0.0/24, 10.0.0.7", &set, &err), ERR_INVALID);
	ck_assert_ptr_nonnull(strstr(err.text, "10.0.0.7"));
	ck_assert_int_eq(parse_prefixes(60, "10.0.8.0/21, 10.0.0.0/21", &set, &err), 0);
	ck_assert_uint_eq(set.n_vips, 60);
	for (uint32_t i = 0; i < set.n_vips; i++) {
		ck_assert_uint_eq(set.vips[i].config->n_snat_dips, 4096);
		ck_assert_mem_eq(set.vips[i].config->snat_dips, set.vips[0].config->snat_dips, 4096 * sizeof(struct ip_addr));
	}
	config_set_fini(&set);
}
END_TEST

START_TEST(vips_without_an_address_are_counted_by_their_endpoints)
{
	static const char text[] =
		"- {vip: 192.0.2.1, endpoints: [], labels: {endpoints: a}}\n- endpoints:\n  - port: 80\n";
	struct census counts = { 0 };
	census_add(&counts, text, strlen(text), false);
	ck_assert_uint_eq(counts.n_vips, 2);
}
END_TEST

SUITE_MAIN("config_files", the_prefixes_of_all_documents_are_counted_before_they_are_expanded,
           vips_without_an_address_are_counted_by_their_endpoints, the_output_of_tools_is_read,
           ambiguous_input_is_refused_with_its_value_and_place, input_past_a_limit_is_refused_before_it_is_read,
           the_limits_of_a_document_do_not_add_up_over_a_file,
           thousands_of_vips_may_share_an_anchor_up_to_the_size_of_a_transaction,
           the_census_counts_only_keys_of_documents, the_files_of_a_directory_are_counted_together,
           only_pruning_deletes_and_only_in_its_scope, what_is_exported_reads_back_to_the_same,
           a_document_that_is_wrong_is_refused_with_its_field, a_vip_that_is_in_two_files_is_refused_with_both_names)
