// The limit that follows from a NIC's losses, against a model of a CPU that drops faster than it forwards.
#include "tests/support/suite.h"

#include "mux/core/overload/nic_limit.h"

enum { FORWARD_NS = 200, DROP_NS = 50, SECOND_NS = 1000000000, CAPACITY_PPS = SECOND_NS / FORWARD_NS };

static struct nic_limit limit;
static struct nic_counts counts = { .read_ms = 1 };

static void count_second(uint64_t n_received, uint64_t n_missed)
{
	counts = (struct nic_counts){ counts.read_ms + 1000, counts.n_received + n_received, counts.n_missed + n_missed };
	const uint64_t before = limit.pps;
	ck_assert(nic_limit_on_counts(&limit, &counts) == (limit.pps != before));
}

// Returns the packets that the NIC misses in that time.
static uint64_t offer(uint64_t pps, int n_seconds)
{
	const uint64_t before = counts.n_missed;
	for (int i = 0; i < n_seconds; i++) {
		uint64_t n_received = CAPACITY_PPS;
		if (limit.pps != 0 && limit.pps < CAPACITY_PPS)
			n_received = limit.pps + (SECOND_NS - limit.pps * FORWARD_NS) / DROP_NS;
		n_received = n_received < pps ? n_received : pps;
		count_second(n_received, pps - n_received);
	}
	return counts.n_missed - before;
}

START_TEST(a_flood_gets_a_limit_at_which_the_nic_keeps_up_and_the_limit_ends_with_the_flood)
{
	const uint64_t flood_pps = 2ull * CAPACITY_PPS;
	(void)offer(flood_pps, 6);
	ck_assert(limit.pps > CAPACITY_PPS / 2 && limit.pps < CAPACITY_PPS);
	(void)offer(flood_pps, 10);
	ck_assert_uint_lt(offer(flood_pps, 60), 60 * flood_pps / 10); // it would miss half without a limit
	ck_assert_uint_gt(limit.pps, CAPACITY_PPS / 2);
	(void)offer(CAPACITY_PPS / 10, 4);
	ck_assert_uint_eq(limit.pps, 0);
}

START_TEST(a_flood_that_no_limit_cures_leaves_an_eighth)
{
	for (int i = 0; i < 100; i++)
		count_second(800000, 800000);
	ck_assert_uint_eq(limit.pps, 100000);
}

START_TEST(one_stall_small_losses_and_a_reset_bring_no_limit)
{
	for (int i = 0; i < 11; i++) {
		count_second(1000000, i == 5 ? 1000000 : 50000);
		ck_assert_uint_eq(limit.pps, 0);
	}
	for (int i = 0; i < 10; i++) {
		count_second(100, NIC_LIMIT_LOSS_PPS - 1);
		ck_assert_uint_eq(limit.pps, 0);
	}
	for (int i = 0; i < 10; i++) {
		counts.n_missed -= 2000;
		count_second(1000000, 0);
		ck_assert_uint_eq(limit.pps, 0);
	}
}

SUITE_MAIN("nic-limit", a_flood_gets_a_limit_at_which_the_nic_keeps_up_and_the_limit_ends_with_the_flood,
           a_flood_that_no_limit_cures_leaves_an_eighth, one_stall_small_losses_and_a_reset_bring_no_limit)
