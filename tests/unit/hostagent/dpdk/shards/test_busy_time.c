// The load that a worker reports.
#include "hostagent/dpdk/shards/busy_time.h"
#include "tests/support/suite.h"

START_TEST(only_turns_with_work_count_and_only_for_one_period)
{
	struct busy_time b = { 0 };
	for (uint64_t ms = 5000; ms <= 6000; ms++)
		busy_time_note(&b, ms % 4 == 1, mono_from_us(ms * 1000));
	ck_assert_uint_eq(busy_time_percent(&b), 25);
	busy_time_note(&b, false, mono_from_us(7000000));
	ck_assert_uint_eq(busy_time_percent(&b), 0);
}
END_TEST

SUITE_MAIN("agent busy time", only_turns_with_work_count_and_only_for_one_period)
