// YAML gives the tree that JSON would, and text from outside stays text.
#include <iconv.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/text.h"
#include "common/base/unicode.h"
#include "manager/clients/documents/vip_json.h"
#include "manager/clients/documents/yaml_tree.h"
#include "tests/support/suite.h"
#include "tests/support/vip_builder.h"

static void check_same(const char *yaml, json_t *wanted)
{
	json_t *root;
	struct error err = { 0 };
	ck_assert_msg(yaml_tree_read(yaml, strlen(yaml), &root, &err) == 0, "%s: %s", yaml, err.text);
	ck_assert_msg(json_equal(root, wanted), "%s", yaml);
	json_decref(root);
	json_decref(wanted);
}

START_TEST(yaml_reads_as_its_json)
{
	static const char *const rows[][2] = {
		{ "a: 80 # web\nb: '80'\nc: 010\nd: no\ne: true\nf:\ng: -1\n7: 1.5",
		  "{\"a\": 80, \"b\": \"80\", \"c\": \"010\", \"d\": \"no\", \"e\": true, \"f\": null, \"g\": -1, \"7\": "
		  "\"1.5\"}" },
		{ "- 2001:db8::1\n- 5000-5010\n- 1:2:3:4:5:6:7:8", "[\"2001:db8::1\", \"5000-5010\", \"1:2:3:4:5:6:7:8\"]" },
		{ "[::/0, 2001:db8::,::, {a: ::1, b: 1::}, ' ::1, a::]'] # ::1",
		  "[\"::/0\", \"2001:db8::\", \"::\", {\"a\": \"::1\", \"b\": \"1::\"}, \" ::1, a::]\"]" },
		{ "---\na: 1\n---\n# nothing\n---\na: 2\n---\n", "[{\"a\": 1}, {\"a\": 2}]" },
		{ "a: &x {p: 1, q: 2}\nb: {<<: *x, q: 3}\nc: *x",
		  "{\"a\": {\"p\": 1, \"q\": 2}, \"b\": {\"p\": 1, \"q\": 3}, \"c\": {\"p\": 1, \"q\": 2}}" },
	};
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
		check_same(rows[i][0], json_loads(rows[i][1], 0, NULL));
}
END_TEST

START_TEST(every_vips_json_is_its_own_yaml)
{
	unsigned seed = 1;
	for (unsigned n = 1; n < 200; n++) {
		struct vip_config *vip = test_random_vip(&seed, n);
		json_t *document = vip_json_make(vip);
		char *text = json_dumps(document, JSON_INDENT(2));
		check_same(text, document);
		free(text);
		vip_config_destroy(vip);
	}
}
END_TEST

static void check_refused(const char *yaml, const char *words)
{
	json_t *root;
	struct error err = { 0 };
	ck_assert_msg(yaml_tree_read(yaml, strlen(yaml), &root, &err) != 0 && strstr(err.text, words) != NULL, "%s: %s",
	              yaml, err.text);
}

START_TEST(faults_have_line_and_column)
{
	char laughs[1024] = "a0: &a0 [x, x, x, x]\n";
	check_refused("a: 1\nb: 2\na: 3", "line 3, column 1: duplicate key a");
	check_refused("a:\n\tb: 1",
	              "line 2, column 1: found character that cannot start any token (YAML is indented by spaces");
	check_refused("a: caf\xe9\nb: 1",
	              "line 1, column 7: invalid trailing UTF-8 octet, got the byte \\xe9; save the file");
	check_refused("[::/0, ::1, *b]", "line 1, column 13: there is no anchor");
	check_refused("[::/0, ::1, \xff]", "line 1, column 13:");
	check_refused("vip: 2001:db8::\n", "needs quotes");
	check_refused("{ vip: 2001:db8:: }", "needs quotes");
	check_refused("a: *b", "line 1, column 4: there is no anchor &b");
	check_refused("a: &b [*b]", "there is no anchor &b");
	check_refused("a: !vault x", "unsupported tag !vault");
	check_refused("a: {{ port }}", "are quotes missing");
	check_refused("a: {<<: 1}", "takes mappings only");
	check_refused("[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[", "is nested too deeply");
	for (int i = 1; i < 20; i++)
		(void)text_format(laughs + strlen(laughs), sizeof laughs - strlen(laughs),
		                  "a%d: &a%d [*a%d, *a%d, *a%d, *a%d]\n", i, i, i - 1, i - 1, i - 1, i - 1);
	check_refused(laughs, "more than 4 million values");
}
END_TEST

static int refuse(const struct document_part *part, void *text, struct error *err)
{
	return error_set(err, ERR_INVALID, "%s", (const char *)text);
}

START_TEST(a_fields_fault_is_found_in_the_text)
{
	static const char *const rows[][3] = {
		{ "e:\n- port: 1\n- port: 0\n  ports: 2", "e[1].port: bad", "line 3, column 9: e[1].port: bad" },
		{ "e:\n- port: 1\n- name: a", "e[1].port: is missing", "line 3, column 3: e[1].port: is missing" },
		{ "a: 1\n---\na: 2", "[1].a: bad", "line 3, column 4: [1].a: bad" },
		{ "a: 1", "vip: is missing", "vip: is missing" },
	};
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		struct error err;
		ck_assert_int_eq(yaml_tree_parse(rows[i][0], strlen(rows[i][0]), false, refuse, (void *)rows[i][1], &err),
		                 ERR_INVALID);
		ck_assert_str_eq(err.text, rows[i][2]);
	}
}
END_TEST

START_TEST(any_bytes_are_escaped_to_a_line_of_utf8_once)
{
	char buf[UNICODE_ESCAPED_BYTES(16)];
	char again[sizeof buf];
	unsigned seed = 7;
	ck_assert_str_eq(unicode_escape("caf\xc3\xa9 \xc2\x9b\xe2\x80\xa8\xed\xa0\x80", buf, sizeof buf),
	                 "caf\xc3\xa9 \\xc2\\x9b\\xe2\\x80\\xa8\\xed\\xa0\\x80");
	ck_assert_str_eq(unicode_escape("a\xc3\xa9", buf, 3), "a");
	for (int round = 0; round < 100000; round++) {
		char text[17] = "";
		for (int i = 0; i < 16; i++)
			text[i] = (char)rand_r(&seed);
		json_t *shown = json_string(unicode_escape(text, buf, sizeof buf));
		unicode_repair(text);
		json_t *repaired = json_string(text);
		if (shown == NULL || repaired == NULL || strpbrk(buf, "\n\r\x1b") != NULL ||
		    strcmp(unicode_escape(buf, again, sizeof again), buf) != 0)
			ck_abort_msg("%s", buf);
		json_decref(shown);
		json_decref(repaired);
	}
}
END_TEST

START_TEST(characters_that_hide_or_steer_are_not_visible)
{
	static const char *const hidden[] = { "\x7f",   "\u00a0", "\u00ad", "\u034f", "\u115f", "\u200b",     "\u202c",
		                                  "\u2065", "\u3000", "\u3164", "\ufe0f", "\ufeff", "\U000e0041", "\xc0\xaf" };
	static const char *const visible[] = { " ", "~", "\u00e9", "\u0301", "\u5c71", "\U0001f600" };
	uint32_t c;
	for (size_t i = 0; i < sizeof hidden / sizeof *hidden; i++)
		ck_assert_msg(unicode_read_visible(hidden[i], &c) == 0, "row %zu", i);
	for (size_t i = 0; i < sizeof visible / sizeof *visible; i++)
		ck_assert_uint_eq(unicode_read_visible(visible[i], &c), strlen(visible[i]));
}
END_TEST

static const char *const utf16_orders[] = { "UTF-16LE", "UTF-16BE" };

static int read_as(const char *encoding, const char *text, json_t **ret_root, struct error *err)
{
	static char bytes[1 << 18];
	char *from = (char *)text;
	char *to = bytes;
	size_t n_from = strlen(text);
	size_t room = sizeof bytes;
	iconv_t converter = iconv_open(encoding, "UTF-8");
	ck_assert_uint_eq(iconv(converter, &from, &n_from, &to, &room), 0);
	iconv_close(converter);
	return yaml_tree_read(bytes, (size_t)(to - bytes), ret_root, err);
}

START_TEST(utf16_gives_the_tree_of_utf8)
{
	static const char *const rows[] = {
		UNICODE_BOM "# caf\u00e9\r\na: [1, \"::/0\", 2001:db8::1, \U0001f600]\r\nb: ::1\r\n",
		UNICODE_BOM "{\r\n\t\"a\":[1,true,null,\"\\u003c\\/\"],\r\n\t\"b\":  {}\r\n}\r\n",
		UNICODE_BOM "a: \u3a20\u3a3a\u2c3a\u85c2x", // their bytes look like " ::", "::," and U+0085
	};
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		for (size_t k = 0; k < 2; k++) {
			json_t *root = nullptr;
			struct error err = { 0 };
			ck_assert_msg(read_as(utf16_orders[k], rows[i], &root, &err) == 0, "row %zu: %s", i, err.text);
			check_same(rows[i], root);
		}
	}
}
END_TEST

START_TEST(utf16_is_refused_with_the_cause_and_keeps_the_limits)
{
	static char directives[100000] = UNICODE_BOM;
	for (size_t n = strlen(directives); n + 32 < sizeof directives; n += strlen(directives + n))
		(void)text_format(directives + n, sizeof directives - n, "%%TAG !t%zu! a\n", n);
	const char *const rows[][2] = {
		{ "a: 1", "save the file as UTF-8" },
		{ UNICODE_BOM "a: \x1b", "control characters are not allowed; save the file as UTF-8" },
		{ UNICODE_BOM "a: 1\nb: [::/0]", "line 2, column 5: " },
		{ UNICODE_BOM "a: [2001:db8::]", "save the file as UTF-8 instead of UTF-16" },
		{ UNICODE_BOM "{}\n{}", "save the file as UTF-8 instead of UTF-16" },
		{ UNICODE_BOM "# a\u2028b: 1", "invisible line break U+2028" },
		{ UNICODE_BOM "a: 1\n# a\rb: 1", "invisible line break U+000D" },
		{ directives, "at most 16 %TAG directives" },
	};
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		for (size_t k = 0; k < 2; k++) {
			json_t *root = nullptr;
			struct error err = { 0 };
			ck_assert_msg(read_as(utf16_orders[k], rows[i][0], &root, &err) != 0 &&
			                  strstr(err.text, rows[i][1]) != nullptr,
			              "row %zu: %s", i, err.text);
		}
	}
}
END_TEST

SUITE_MAIN("yaml", yaml_reads_as_its_json, every_vips_json_is_its_own_yaml, faults_have_line_and_column,
           a_fields_fault_is_found_in_the_text, any_bytes_are_escaped_to_a_line_of_utf8_once,
           characters_that_hide_or_steer_are_not_visible, utf16_gives_the_tree_of_utf8,
           utf16_is_refused_with_the_cause_and_keeps_the_limits)
