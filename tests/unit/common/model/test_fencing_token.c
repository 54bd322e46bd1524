// What a mux or agent has heard of its managers.
#include "tests/support/suite.h"

#include "common/model/fencing_token.h"

START_TEST(what_comes_from_the_past_is_stale)
{
	static const struct {
		const char *what;
		struct fencing_token fencing_token;
		uint64_t term, version;
		bool want;
	} cases[] = {
		{ "the first word", { 0, 0 }, 1, 1, false },
		{ "the next version", { 3, 10 }, 3, 11, false },
		{ "the same again", { 3, 10 }, 3, 10, false },
		{ "a new leader", { 3, 10 }, 4, 10, false },
		{ "a new leader that does not say its version", { 3, 10 }, 4, 0, false },
		{ "the same leader, which does not say its version", { 3, 10 }, 3, 0, false },
		{ "an older version of the same term", { 3, 10 }, 3, 9, true },
		{ "an older leader", { 3, 10 }, 2, 10, true },
		{ "an older leader, with a newer version", { 3, 10 }, 2, 11, true },
		{ "no term at all", { 3, 10 }, 0, 11, true },
	};
	for (unsigned i = 0; i < sizeof cases / sizeof *cases; i++)
		ck_assert_msg(fencing_token_is_stale(&cases[i].fencing_token, cases[i].term, cases[i].version) == cases[i].want,
		              "%s", cases[i].what);
}
END_TEST

START_TEST(what_was_heard_only_rises)
{
	struct fencing_token h = { 0 };
	fencing_token_note(&h, 2, 7);
	fencing_token_note(&h, 2, 0);
	ck_assert_uint_eq(h.version, 7);
	fencing_token_note(&h, 3, 0); // versions of another term say nothing of this one's
	ck_assert_uint_eq(h.term, 3);
	ck_assert_uint_eq(h.version, 0);
	fencing_token_note(&h, 3, 6);
	ck_assert(fencing_token_is_stale(&h, 2, 7) && fencing_token_is_stale(&h, 3, 5));
}
END_TEST

SUITE_MAIN("fencing token", what_comes_from_the_past_is_stale, what_was_heard_only_rises)
