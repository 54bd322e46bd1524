// Which role notices an agent takes for fresh.
#include "tests/support/suite.h"

#include "hostagent/core/health/notice_stamps.h"

enum { SECOND_US = 1000000, MUX = 7, OTHER_MUX = 8 };

static struct notice_stamps stamps;
static struct mono_time now;
static uint64_t wall_us;

static void begin(void)
{
	stamps = (struct notice_stamps){ 0 };
	now = mono_from_us(SECOND_US);
	wall_us = (13ull << 32) * ROLE_NOTICE_TICK_US - SECOND_US; // the stamps wrap in a second
}

static void wait_s(uint64_t s)
{
	now = mono_add_us(now, s * SECOND_US);
	wall_us += s * SECOND_US;
}

static bool is_fresh(uint32_t mux, int64_t lead_s)
{
	const uint32_t stamp = (uint32_t)((wall_us + lead_s * SECOND_US) / ROLE_NOTICE_TICK_US);
	const struct heard_notice heard = { .notice.stamp = stamp, .mux_tag = mux };
	return notice_stamps_advance(&stamps, &heard, wall_us, now);
}

START_TEST(a_notice_counts_only_within_a_minute_and_in_its_muxs_order)
{
	begin();
	ck_assert(!is_fresh(MUX, -61) && !is_fresh(MUX, 61));
	ck_assert(is_fresh(MUX, -59) && is_fresh(MUX, 0) && is_fresh(MUX, 0));
	ck_assert(!is_fresh(MUX, -1) && is_fresh(OTHER_MUX, -1));
	for (int64_t s = 1; s < 200; s++) {
		wait_s(1);
		ck_assert(!is_fresh(MUX, -s) && is_fresh(OTHER_MUX, 0));
	}
	ck_assert(is_fresh(MUX, 59));
}

START_TEST(clocks_that_were_far_ahead_block_nothing_once_they_are_right)
{
	begin();
	ck_assert(is_fresh(MUX, 0));
	wall_us -= 3600ull * SECOND_US;
	ck_assert(is_fresh(MUX, 0));
}

START_TEST(a_full_table_forgets_the_mux_that_was_silent_longest)
{
	begin();
	for (uint32_t mux = 1; mux <= 2 * LIMIT_MUXES + 1; mux++) {
		now = mono_add_us(now, 1);
		ck_assert(is_fresh(mux, 0));
	}
	ck_assert(!is_fresh(2, -1) && !is_fresh(2 * LIMIT_MUXES + 1, -1) && is_fresh(1, -1));
}

SUITE_MAIN("notice stamps", a_notice_counts_only_within_a_minute_and_in_its_muxs_order,
           clocks_that_were_far_ahead_block_nothing_once_they_are_right,
           a_full_table_forgets_the_mux_that_was_silent_longest)
