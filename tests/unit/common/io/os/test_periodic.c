// Periodic timers find each other's wake-ups, and keep their periods meanwhile.
#include "common/io/os/periodic.h"
#include "tests/support/suite.h"

static const uint64_t periods_ms[] = { 40, 100, 250, 1000 };

START_TEST(a_timer_reaches_the_multiples_of_its_period_from_any_start)
{
	for (size_t i = 0; i < sizeof periods_ms / sizeof *periods_ms; i++) {
		const uint64_t period_ms = periods_ms[i];
		for (uint64_t start_ms = 0; start_ms < period_ms; start_ms++) {
			uint64_t now_ms = start_ms;
			for (int call = 0; call < 10; call++) {
				const uint64_t delay_ms = periodic_delay_ms(now_ms, period_ms);
				ck_assert_uint_le(delay_ms, period_ms);
				ck_assert_uint_ge(delay_ms, period_ms * 9 / 10);
				now_ms += delay_ms;
			}
			ck_assert_uint_eq(now_ms % period_ms, 0);
		}
	}
}
END_TEST

START_TEST(a_late_call_does_not_move_the_next_one)
{
	ck_assert_uint_eq(periodic_delay_ms(4002, 40), 38);
}
END_TEST

SUITE_MAIN("periodic", a_timer_reaches_the_multiples_of_its_period_from_any_start,
           a_late_call_does_not_move_the_next_one)
