// Repairs come soon, and a fight costs little.
#include "common/model/repair_pace.h"
#include "tests/support/suite.h"

// Another program changes something in each millisecond of a minute.
static uint32_t count_checks(uint64_t cost_ms)
{
	struct repair_pace p = { 0 };
	uint32_t n = 0;
	for (uint64_t now = 0; now < 60000; now++) {
		if (repair_pace_on_change(&p, now) > 0)
			continue;
		now += cost_ms;
		repair_pace_on_checked(&p, now, cost_ms, true);
		ck_assert(repair_pace_on_repair(&p, now) == (++n >= REPAIR_FIGHT));
	}
	ck_assert(!repair_pace_on_repair(&p, p.last_repair_ms + REPAIR_PEACE_MS));
	return n;
}

START_TEST(a_fight_gets_two_repairs_a_second_and_a_fifth_of_the_time)
{
	ck_assert_uint_eq(count_checks(0), 120);
	ck_assert_uint_eq(count_checks(300), 40);
}
END_TEST

START_TEST(a_check_waits_for_silence_but_not_for_long)
{
	struct repair_pace p = { 0 };
	ck_assert_uint_eq(repair_pace_on_change(&p, 1000), REPAIR_SILENCE_MS);
	ck_assert_uint_eq(repair_pace_on_change(&p, 1040), REPAIR_SILENCE_MS);
	ck_assert_uint_eq(repair_pace_on_change(&p, 1000 + REPAIR_WAIT_MAX_MS), 0);
	repair_pace_on_checked(&p, 2000, 0, false);
	ck_assert_uint_eq(repair_pace_on_change(&p, 2000), REPAIR_SILENCE_MS);
}
END_TEST

SUITE_MAIN("pace of repairs", a_fight_gets_two_repairs_a_second_and_a_fifth_of_the_time,
           a_check_waits_for_silence_but_not_for_long)
