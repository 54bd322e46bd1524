// Differences between JSON objects: they turn one into the other, and are as small as the change.
#include <string.h>

#include "manager/audit/json_diff.h"
#include "tests/support/suite.h"

static unsigned seed;

static unsigned draw(unsigned n)
{
	return (unsigned)rand_r(&seed) % n;
}

static json_t *make_value(unsigned depth)
{
	const unsigned kind = draw(depth == 0 ? 2 : 4);
	if (kind < 2)
		return kind == 0 ? json_integer(draw(6)) : json_null();
	json_t *value = kind == 2 ? json_array() : json_object();
	for (unsigned n = draw(8) == 0 ? draw(80) : draw(5); n > 0; n--) {
		if (kind == 2)
			json_array_append_new(value, make_value(depth - 1));
		else
			json_object_set_new(value, (char[]){ (char)('a' + draw(4)), '\0' }, make_value(depth - 1));
	}
	return value;
}

static void disturb(json_t *value)
{
	const char key[] = { (char)('a' + draw(4)), '\0' };
	const size_t i = draw((unsigned)json_array_size(value) + 1);
	json_t *inner = json_is_object(value) ? json_object_get(value, key) : json_array_get(value, i);
	if ((json_is_object(inner) || json_is_array(inner)) && draw(4) != 0)
		disturb(inner);
	else if (draw(2) == 0)
		(void)(json_is_object(value) ? json_object_del(value, key) : json_array_remove(value, i));
	else if (json_is_object(value))
		json_object_set_new(value, key, make_value(2));
	else
		json_array_insert_new(value, i, make_value(2));
}

START_TEST(the_difference_turns_any_object_into_any_other)
{
	seed = test_seed();
	for (int round = 0; round < 5000; round++) {
		json_auto_t *before = json_pack("{s:o, s:o}", "a", make_value(3), "b", make_value(3));
		json_auto_t *after = json_deep_copy(before);
		for (unsigned n = draw(12); n > 0; n--)
			disturb(after);
		json_auto_t *steps = json_diff_make(before, after);
		json_auto_t *rebuilt = json_deep_copy(before);
		ck_assert(json_diff_apply(rebuilt, steps));
		ck_assert(json_equal(rebuilt, after));
	}
}
END_TEST

START_TEST(changes_far_apart_in_a_long_list_are_one_step_each)
{
	json_auto_t *before = json_pack("{s:[]}", "dips");
	for (int i = 0; i < 500; i++)
		json_array_append_new(json_object_get(before, "dips"), json_pack("{s:i, s:i}", "dip", i, "weight", 1));
	json_auto_t *after = json_deep_copy(before);
	json_t *dips = json_object_get(after, "dips");
	json_array_remove(dips, 10);
	json_object_set_new(json_array_get(dips, 200), "weight", json_integer(2));
	json_array_insert_new(dips, 400, json_integer(7));
	json_auto_t *steps = json_diff_make(before, after);
	char *text = json_dumps(steps, JSON_COMPACT);
	ck_assert_str_eq(text, "[{\"path\":[\"dips\"],\"at\":10,\"removed\":[{\"dip\":10,\"weight\":1}],\"added\":[]},"
	                       "{\"path\":[\"dips\",200,\"weight\"],\"old\":1,\"new\":2},"
	                       "{\"path\":[\"dips\"],\"at\":400,\"removed\":[],\"added\":[7]}]");
	ck_assert(!json_diff_apply(after, steps)); // they do not fit another object
	free(text);
}
END_TEST

SUITE_MAIN("json_diff", the_difference_turns_any_object_into_any_other,
           changes_far_apart_in_a_long_list_are_one_step_each)
