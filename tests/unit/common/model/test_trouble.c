// What a mux or agent knows to be wrong with itself, and the events that tell it.
#include "tests/support/suite.h"

#include <string.h>

#include "common/model/conditions/conditions.h"
#include "common/model/trouble.h"

START_TEST(a_trouble_lasts_until_it_is_over)
{
	struct troubles t = { 0 };
	ck_assert(trouble_begin(&t, 1000, TROUBLE_BGP_DOWN, "router 10.0.0.1", "no answer in %u s", 3u));
	ck_assert(trouble_begin(&t, 2000, TROUBLE_BGP_DOWN, "router 10.0.0.2", "no answer"));
	ck_assert(trouble_begin(&t, 3000, TROUBLE_BFD_DOWN, "router 10.0.0.1", "no answer"));
	ck_assert(!trouble_begin(&t, 4000, TROUBLE_BGP_DOWN, "router 10.0.0.1", "no answer in 3 s"));
	ck_assert_uint_eq(t.n, 3);
	ck_assert_str_eq(t.items[0].cause, "no answer in 3 s");
	ck_assert_uint_eq(t.items[0].since_ms, 1000);
	ck_assert(trouble_end(&t, TROUBLE_BGP_DOWN, "router 10.0.0.1"));
	ck_assert(!trouble_end(&t, TROUBLE_BGP_DOWN, "router 10.0.0.1"));
	ck_assert_uint_eq(t.n, 2);
	ck_assert(trouble_lookup(t.items, t.n, TROUBLE_BGP_DOWN, "router 10.0.0.1") == NULL);
	ck_assert_uint_eq(trouble_lookup(t.items, t.n, TROUBLE_BFD_DOWN, "router 10.0.0.1")->since_ms, 3000);
}
END_TEST

START_TEST(another_cause_is_a_change_of_the_same_trouble)
{
	struct troubles t = { 0 };
	(void)trouble_begin(&t, 1000, TROUBLE_BGP_DOWN, "router 10.0.0.1", "no answer");
	ck_assert(trouble_begin(&t, 2000, TROUBLE_BGP_DOWN, "router 10.0.0.1", "refused"));
	ck_assert_uint_eq(t.n, 1);
	ck_assert_str_eq(t.items[0].cause, "refused");
	ck_assert_uint_eq(t.items[0].since_ms, 1000);
}
END_TEST

START_TEST(a_full_list_takes_one_more_when_one_has_ended)
{
	struct troubles t = { 0 };
	char object[16];
	for (uint32_t i = 0; i < TROUBLES_MAX; i++) {
		(void)text_format(object, sizeof object, "port%u", i);
		ck_assert(trouble_begin(&t, 1, TROUBLE_CARD_RESET, object, "x"));
	}
	ck_assert(!trouble_begin(&t, 1, TROUBLE_CARD_RESET, "another", "x"));
	ck_assert(trouble_begin(&t, 1, TROUBLE_CARD_RESET, object, "y")); // one that is there may change
	ck_assert(!trouble_end(&t, TROUBLE_CARD_RESET, "another"));
	ck_assert(trouble_end(&t, TROUBLE_CARD_RESET, object));
	ck_assert(trouble_begin(&t, 1, TROUBLE_CARD_RESET, "another", "x"));
	ck_assert_uint_eq(t.n, TROUBLES_MAX);
}
END_TEST

START_TEST(texts_that_are_too_long_are_cut_and_found_again)
{
	struct troubles t = { 0 };
	char object[2 * NAME_BYTES] = "";
	memset(object, 'o', sizeof object - 1);
	ck_assert(trouble_begin(&t, 1, TROUBLE_MOVES_NOT_LISTENING, object, "%200s", "x"));
	ck_assert_uint_eq(strlen(t.items[0].object), NAME_BYTES - 1);
	memset(t.items[0].what, 'w', TROUBLE_WHAT_BYTES - 1); // the longest word of a newer program
	struct cluster_event e = trouble_make_end_event(&t.items[0], "mux1", 1);
	struct trouble read;
	bool is_over;
	ck_assert(trouble_read_event(&e, &read, &is_over) && is_over);
	ck_assert_str_eq(read.what, t.items[0].what);
	ck_assert_str_eq(read.object, t.items[0].object);
}
END_TEST

START_TEST(events_are_read_back)
{
	const struct trouble t = { "bgp-down", "router 2001:db8::1", "no answer", 1000 };
	struct trouble read;
	bool is_over;
	struct cluster_event e = trouble_make_begin_event(&t, "mux1");
	ck_assert_str_eq(e.object, "mux1");
	ck_assert_str_eq(e.cause, "[router 2001:db8::1] no answer");
	e.time_ms = 2000;
	ck_assert(trouble_read_event(&e, &read, &is_over) && !is_over);
	ck_assert_str_eq(read.what, "bgp-down");
	ck_assert_str_eq(read.object, t.object);
	ck_assert_uint_eq(read.since_ms, 2000);
	e = trouble_make_end_event(&t, "mux1", 1234);
	ck_assert_str_eq(e.what, "bgp-down-over");
	ck_assert_str_eq(e.cause, "[router 2001:db8::1] after 1234 ms");
	ck_assert(trouble_read_event(&e, &read, &is_over) && is_over);
	ck_assert_str_eq(read.what, "bgp-down");
}
END_TEST

START_TEST(other_events_are_no_troubles)
{
	static const char *const causes[] = { "", "[", "[] ", "[::1]:7400: closed by the peer", "after 1200 ms", "] " };
	struct trouble read;
	bool is_over;
	for (size_t i = 0; i < sizeof causes / sizeof *causes; i++) {
		struct cluster_event e = event_make(EVENT_MUX_DOWN, "mux1", "%s", causes[i]);
		ck_assert_msg(!trouble_read_event(&e, &read, &is_over), "\"%s\"", causes[i]);
	}
}
END_TEST

SUITE_MAIN("trouble", a_trouble_lasts_until_it_is_over, another_cause_is_a_change_of_the_same_trouble,
           a_full_list_takes_one_more_when_one_has_ended, texts_that_are_too_long_are_cut_and_found_again,
           events_are_read_back, other_events_are_no_troubles)
