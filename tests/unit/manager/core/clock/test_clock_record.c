#include "tests/support/suite.h"

#include "manager/core/clock/clock_record.h"

#define T0 1795514400000ull
#define SECOND 1000ull
#define HOUR (3600 * SECOND)

static bool is_uncertain(const struct clock_record *r, uint64_t at_ms)
{
	return time_spans_find(&r->uncertain, at_ms, at_ms, &(struct time_span){ 0 });
}

START_TEST(the_uncertainty_lasts_from_the_jump_until_the_real_time_has_caught_up)
{
	struct clock_record r = { 0 };
	clock_record_note(&r, T0 - HOUR, 0);
	clock_record_note(&r, T0, 0);
	clock_record_note(&r, T0 + 2 * HOUR, 0);
	ck_assert(!is_uncertain(&r, T0 + HOUR));
	clock_record_note(&r, T0 + 2 * HOUR + SECOND, 2 * HOUR);
	ck_assert(!is_uncertain(&r, T0) && is_uncertain(&r, T0 + 1) && is_uncertain(&r, T0 + 100 * HOUR));
	clock_record_note(&r, T0 + 3 * HOUR, HOUR);
	clock_record_note(&r, T0 + 4 * HOUR, CLOCK_ERROR_NOTED_MS - 1);
	clock_record_note(&r, T0 + 1000 * HOUR, 0);
	ck_assert(!is_uncertain(&r, T0) && is_uncertain(&r, T0 + 1) && is_uncertain(&r, T0 + 4 * HOUR));
	ck_assert(!is_uncertain(&r, T0 + 4 * HOUR + 1));
}
END_TEST

START_TEST(a_quiet_time_after_the_jump_does_not_hide_it)
{
	struct clock_record r = { 0 };
	uint64_t now_ms = T0 + 2 * HOUR;
	clock_record_note(&r, T0, 0);
	clock_record_note(&r, now_ms, 0);
	clock_record_note(&r, now_ms += 9 * HOUR, 0);
	for (int i = 0; i < 3 * TIME_SPANS_MAX; i++)
		clock_record_note(&r, now_ms += HOUR, 0);
	clock_record_note(&r, now_ms, 2 * HOUR);
	ck_assert(!is_uncertain(&r, T0) && is_uncertain(&r, T0 + 1));
}
END_TEST

START_TEST(without_a_recent_gap_the_whole_past_is_uncertain)
{
	struct clock_record r = { 0 };
	clock_record_note(&r, T0, 0);
	for (uint64_t ms = 2 * HOUR; ms < CLOCK_GAPS_KEPT_MS + 4 * HOUR; ms += HOUR)
		clock_record_note(&r, T0 + ms, 0);
	clock_record_note(&r, r.last_ms, 2 * HOUR);
	ck_assert(is_uncertain(&r, 1));
}
END_TEST

START_TEST(no_error_is_forgotten_when_the_record_is_full)
{
	enum { N_ERRORS = 3 * TIME_SPANS_MAX };
	struct clock_record r = { 0 };
	clock_record_note(&r, T0, 0);
	for (uint64_t i = 0; i < N_ERRORS; i++) {
		clock_record_note(&r, T0 + (200 * i + 2) * HOUR, 0);
		clock_record_note(&r, r.last_ms, 2 * HOUR);
		while (r.last_ms < T0 + 200 * (i + 1) * HOUR)
			clock_record_note(&r, r.last_ms + HOUR, 0);
	}
	for (uint64_t i = 0; i < N_ERRORS; i++)
		ck_assert(is_uncertain(&r, T0 + (200 * i + 1) * HOUR));
	ck_assert(!is_uncertain(&r, T0) && !is_uncertain(&r, r.last_ms));
}
END_TEST

SUITE_MAIN("clock_record", the_uncertainty_lasts_from_the_jump_until_the_real_time_has_caught_up,
           a_quiet_time_after_the_jump_does_not_hide_it, without_a_recent_gap_the_whole_past_is_uncertain,
           no_error_is_forgotten_when_the_record_is_full)
