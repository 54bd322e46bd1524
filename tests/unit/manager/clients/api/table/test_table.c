// The rows of the operations, and the code that reads them. With --print, it prints docs/reference/api.md.
#include "tests/support/suite.h"

#include <stdlib.h>
#include <string.h>

#include "manager/clients/api/base/page.h"
#include "manager/clients/api/table/openapi.h"
#include "manager/clients/api/table/operations.h"
#include "manager/clients/api/table/shape_schema.h"
#include "tests/unit/manager/clients/api/table/reference_page.h"

// JSON with single quotes.
static json_t *parse(const char *text)
{
	char *copy = strdup(text);
	for (char *at = strchr(copy, '\''); at != NULL; at = strchr(at, '\''))
		*at = '"';
	json_t *value = json_loads(copy, JSON_ALLOW_NUL, NULL);
	free(copy);
	ck_assert_msg(value != NULL, "%s", text);
	return value;
}

static void check_row(const struct operation *op)
{
	unsigned n_at[IN_IF_MATCH + 1] = { 0 };
	unsigned n_holes = 0;
	for (const char *at = op->path; *at != '\0'; at++)
		n_holes += *at == '{';
	for (const struct argument *a = op->arguments; a != NULL && a->name != NULL; a++) {
		char hole[NAME_BYTES];
		(void)text_format(hole, sizeof hole, "/{%s}", a->name);
		ck_assert_msg(operation_argument(op, a->name) == a && a - op->arguments < JSON_FIELDS_MAX, "%s: %s", op->name,
		              a->name);
		ck_assert_msg((strstr(op->path, hole) != NULL) == (a->place == IN_PATH), "%s: %s", op->name, a->name);
		n_at[a->place]++;
	}
	const unsigned n_bodies = n_at[AS_BODY] + (n_at[IN_BODY] > 0);
	const bool is_read = strcmp(op->method, "GET") == 0;
	ck_assert_msg(operation_lookup(op->name) == op && op->run != NULL && n_holes == n_at[IN_PATH], "%s", op->name);
	ck_assert_msg(is_read ? n_bodies == 0 : n_bodies <= 1 && !op->is_shared, "%s", op->name);
}

START_TEST(each_row_is_consistent_and_has_its_own_place_in_the_description)
{
	struct error err = { 0 };
	json_t *description = NULL;
	ck_assert_msg(openapi_make(&description, &err) == 0, "%s", err.text);
	size_t n_rows = 0;
	for (const struct api_area *const *area = api_areas; *area != NULL; area++)
		for (const struct operation *op = (*area)->operations; op->name != NULL; op++, n_rows++)
			check_row(op);
	size_t n_described = 0;
	json_t *paths = json_object_get(description, "paths");
	for (void *at = json_object_iter(paths); at != NULL; at = json_object_iter_next(paths, at))
		n_described += json_object_size(json_object_iter_value(at));
	ck_assert_uint_gt(n_rows, 0);
	ck_assert_uint_eq(n_described, n_rows);
	json_decref(description);
}
END_TEST

START_TEST(a_shape_gives_its_schema_or_names_its_fault)
{
	static const char *const cases[][2] = {
		{ "[A]", "{'type':'array','items':{'$ref':'#/components/schemas/A'}}" },
		{ "'a'|null|'b' (one (or none))",
		  "{'anyOf':[{'type':'string','enum':['a','b']},{'type':'null'}],'description':'one (or none)'}" },
		{ "{...A, x?: any, z: any}", "{'type':'object','required':['y','z'],'properties':{'x':{},'y':{},'z':{}}}" },
		{ "{*: boolean}", "{'type':'object','additionalProperties':{'type':'boolean'}}" },
		{ "{a: strng}", "no shape is called strng" },
		{ "{a: any b: any}", "expected } before \"b: any}\"" },
		{ "any any", "expected the end" },
		{ "{...Loop}", "too many levels" },
	};
	json_t *names = parse("{'A':'{x: string, y: any}','Loop':'{...Loop}'}");
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		struct error err = { 0 };
		json_t *schema = shape_schema(cases[i][0], names, &err);
		json_t *wanted = cases[i][1][0] == '{' ? parse(cases[i][1]) : NULL;
		ck_assert_msg(wanted != NULL ? json_equal(schema, wanted)
		                             : schema == NULL && strstr(err.text, cases[i][1]) != NULL,
		              "%s: %s", cases[i][0], err.text);
		json_decref(wanted);
		json_decref(schema);
	}
	json_decref(names);
}
END_TEST

START_TEST(a_wrong_argument_is_refused_by_name)
{
	const struct operation op = {
		.arguments = ARGUMENTS(ARG("name", ARG_TEXT, IN_PATH, "", .most = 3), ARG("dip", ARG_ADDRESS, IN_QUERY, ""),
		                       ARG("protocol", ARG_WORD, IN_QUERY, "", .shape = "'tcp'|'udp'"), ARGS_PAGE, ARG_DRY_RUN)
	};
	static const char *const cases[][2] = {
		{ "{'name':'abc','dip':'::1','protocol':'udp','limit':1000.0,'cursor':null}", NULL },
		{ "{'name':'a','dip':'[::1]','limit':'1e+03'}", NULL },
		{ "{'name':'a','limit':'1k','protocol':'UDP'}", NULL },
		{ "{}", "name: " },
		{ "{'name':'abcd'}", "name: must have at most 3 bytes" },
		{ "{'name':'a\\u0000b'}", "name: must not contain" },
		{ "{'name':7}", "name: must be a string" },
		{ "{'name':'a','dip':'10.0.0'}", "dip: " },
		{ "{'name':'a','protocol':'|'}", "protocol: must be one of" },
		{ "{'name':'a','protocol':'tc'}", "protocol: must be one of" },
		{ "{'name':'a','limit':1001}", "limit: " },
		{ "{'name':'a','limit':0}", "limit: " },
		{ "{'name':'a','dry_run':'no'}", "dry_run: " },
		{ "{'name':'a','dryrun':true}", "dryrun: " },
	};
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		struct error err = { 0 };
		json_t *args = parse(cases[i][0]);
		const int code = operation_check(&op, args, &err);
		ck_assert_msg(cases[i][1] == NULL ? code == 0 && json_get_number(args, "limit") == 1000
		                                  : code == ERR_INVALID && strstr(err.text, cases[i][1]) == err.text,
		              "%s: %s", cases[i][0], err.text);
		ck_assert(code != 0 || (json_get_text(args, "dip")[0] != '[' && json_get_text(args, "protocol")[0] != 'U'));
		json_decref(args);
	}
}
END_TEST

START_TEST(pages_of_any_size_give_each_item_once)
{
	json_t *wanted = parse("[{'k':'a'},{'k':'ab'},{'k':'b'},{'k':'c'}]");
	for (size_t limit = 1; limit <= 5; limit++) {
		json_t *args = json_pack("{s:i}", "limit", (int)limit);
		json_t *found = json_array();
		do {
			json_t *page = page_cut(parse("[{'k':'c'},{'k':'ab'},{'k':'b'},{'k':'a'}]"), args, "k");
			ck_assert_uint_le(json_array_size(json_object_get(page, "items")), limit);
			json_array_extend(found, json_object_get(page, "items"));
			json_object_set(args, "cursor", json_object_get(page, "next"));
			json_decref(page);
		} while (json_given(args, "cursor") != NULL);
		ck_assert(json_equal(found, wanted));
		json_decref(found);
		json_decref(args);
	}
	json_decref(wanted);
}
END_TEST

START_TEST(the_reference_page_is_current)
{
	char *page = NULL;
	size_t n = 0;
	FILE *out = open_memstream(&page, &n);
	reference_page_print(out);
	fclose(out);
	FILE *file = fopen(API_PAGE, "re");
	ck_assert_ptr_nonnull(file);
	size_t n_equal = 0;
	while (n_equal < n && fgetc(file) == (unsigned char)page[n_equal])
		n_equal++;
	ck_assert_msg(n_equal == n && fgetc(file) == EOF, "run test-api-table --print > docs/reference/api.md");
	fclose(file);
	free(page);
}
END_TEST

int main(int argc, char **argv)
{
	const TTest *const tests[] = { each_row_is_consistent_and_has_its_own_place_in_the_description,
		                           a_shape_gives_its_schema_or_names_its_fault, a_wrong_argument_is_refused_by_name,
		                           pages_of_any_size_give_each_item_once, the_reference_page_is_current };
	if (argc == 2 && strcmp(argv[1], "--print") == 0) {
		reference_page_print(stdout);
		return 0;
	}
	return suite_run("the table of operations", tests, sizeof tests / sizeof *tests);
}
