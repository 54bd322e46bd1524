#include "manager/clients/kubernetes/decode/selector.h"
#include "tests/unit/manager/clients/kubernetes/core/mapping/scene.h"

static struct kube_selectors list;
static struct error err;

static const char *read_list(const char *items)
{
	struct json_reader r;
	json_t *json = scene_json("{'s':[%s]}", items);
	err = (struct error){ 0 };
	kube_selectors_fini(&list);
	json_reader_init(&r, json, "", &err);
	kube_selectors_read(&r, "s", &list);
	json_decref(json);
	return err.text;
}

// Bit i of `matches` is for values[i].
static const char *const values[] = { "null", "''", "'x'", "'y'" };
static const struct requirement {
	const char *json;
	unsigned matches;
} requirements[] = {
	{ "'Exists'", 0xe },
	{ "'DoesNotExist'", 0x1 },
	{ "'In','values':['']", 0x2 },
	{ "'In','values':['x','y']", 0xc },
	{ "'In','values':['z','y','']", 0xa },
	{ "'NotIn','values':['x']", 0xb },
	{ "'NotIn','values':['','y']", 0x5 },
};
#define REQUIREMENTS (sizeof requirements / sizeof *requirements)

static void check_pair(const struct requirement *a, const struct requirement *b)
{
	char text[256];
	struct selector parsed;
	(void)text_format(
		text, sizeof text,
		"{'matchLabels':{'c':'1'},'matchExpressions':[{'key':'a','operator':%s},{'key':'in','operator':%s}]}", a->json,
		b->json);
	ck_assert_str_eq(read_list(text), "");
	ck_assert(kube_selector_format(list.items, text, sizeof text, NULL) == 0 &&
	          selector_parse(text, &parsed, NULL) == 0);
	for (unsigned i = 0; i < 32; i++) {
		struct kube_labels labels;
		json_t *object =
			scene_json("{'metadata':{'labels':{'in':%s,'c':'%u','a':%s}}}", values[i / 4 % 4], i / 16, values[i % 4]);
		const bool want = (a->matches >> i % 4 & b->matches >> i / 4 % 4 & i / 16) != 0;
		ck_assert_int_eq(kube_labels_decode(object, &labels), 0);
		ck_assert_msg(kube_selectors_match(&list, &labels) == want, "%s: %u", text, i);
		ck_assert_msg(selector_matches(&parsed, labels.items, labels.n) == want, "%s: %u", text, i);
		kube_labels_fini(&labels);
		json_decref(object);
	}
}

START_TEST(each_pair_of_requirements_and_its_text_follow_the_truth_table)
{
	for (size_t i = 0; i < REQUIREMENTS * REQUIREMENTS; i++)
		check_pair(&requirements[i / REQUIREMENTS], &requirements[i % REQUIREMENTS]);
}
END_TEST

START_TEST(a_list_matches_if_it_is_empty_or_any_selector_does)
{
	const struct kube_labels none = { 0 };
	ck_assert(read_list("")[0] == '\0' && kube_selectors_match(&list, &none));
	ck_assert(read_list("{'matchLabels':{'a':''}}")[0] == '\0' && !kube_selectors_match(&list, &none));
	ck_assert(read_list("{'matchLabels':{'a':''}},{}")[0] == '\0' && kube_selectors_match(&list, &none));
}
END_TEST

START_TEST(a_mistake_in_a_selector_is_refused_with_its_path)
{
	static const char *const cases[][2] = {
		{ "null", "s[0]: " },
		{ "{},{'app':'web'}", "s[1].app: " },
		{ "{'matchLabels':{'a':true}}", "s[0].matchLabels: a: " },
		{ "{'matchLabels':{'a':'b,c'}}", "s[0].matchLabels: a: " },
		{ "{'matchExpressions':[{'key':'','operator':'Exists'}]}", "[0].key: " },
		{ "{'matchExpressions':[{'key':'a','operator':'Gt'}]}", "[0].operator: " },
		{ "{'matchExpressions':[{'key':'a','operator':'NotIn'}]}", "[0].values: " },
		{ "{'matchExpressions':[{'key':'a','operator':'Exists','values':['b']}]}", "[0].values: " },
		{ "{'matchExpressions':[{'key':'a','operator':'In','values':['b)']}]}", "[0].values: " },
		{ "{'matchExpressions':[{'key':'a','operator':'In','values':[1]}]}", "[0].values[0]: " },
	};
	static const char *const texts[] = { "a in ()", "a in (b", "a in (b c)", "!a in (b)", "a notin", "a in (b)c" };
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
		ck_assert_msg(strstr(read_list(cases[i][0]), cases[i][1]) != NULL, "%s: %s", cases[i][0], err.text);
	for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
		ck_assert_msg(selector_parse(texts[i], &(struct selector){ 0 }, NULL) != 0, "%s", texts[i]);
}
END_TEST

START_TEST(only_the_text_of_a_selector_is_limited)
{
#define EIGHT "'b','b','b','b','b','b','b','b',"
	char text[128];
	ck_assert_str_eq(
		read_list("{'matchExpressions':[{'key':'a','operator':'In','values':[" EIGHT EIGHT EIGHT EIGHT "'c']}]}"), "");
	ck_assert_int_eq(kube_selector_format(list.items, text, sizeof text, NULL), ERR_LIMIT);
	list.items[0].n = LIMIT_LABELS;
	ck_assert_int_eq(kube_selector_format(list.items, text, 70, NULL), ERR_LIMIT);
	ck_assert_int_eq(kube_selector_format(list.items, text, 71, NULL), 0);
	ck_assert_int_eq(selector_parse(text, &(struct selector){ 0 }, NULL), 0);
	(void)text_copy(strchr(text, ')'), 4, ",c)");
	ck_assert_int_eq(selector_parse(text, &(struct selector){ 0 }, NULL), ERR_INVALID);
	ck_assert_str_eq(read_list("{'matchLabels':{'ananta.io/tier':'a'}}"), "");
	ck_assert_int_eq(kube_selector_format(list.items, text, sizeof text, NULL), ERR_INVALID);
}
END_TEST

SUITE_MAIN("kubernetes-selectors", each_pair_of_requirements_and_its_text_follow_the_truth_table,
           a_list_matches_if_it_is_empty_or_any_selector_does, a_mistake_in_a_selector_is_refused_with_its_path,
           only_the_text_of_a_selector_is_limited)
