// A worker's steps between turns, on a virtual clock.
#include "common/dpdk/sockets/idling.h"
#include "tests/support/suite.h"

enum { SECOND_US = 1000000, SLICE_US = 4000 };

struct traffic {
	uint32_t n_frames; // that arrive together
	uint32_t gap_us; // from one arrival's turn to the next arrival
	uint32_t wait_us; // for the core, after a yield or a nap
	bool is_large;
};

struct steps {
	uint32_t n[IDLING_SLEEP + 1];
};

struct worker {
	struct idling idling;
	uint64_t now_us;
};

static enum idling_step turn(struct worker *w, uint32_t n_frames)
{
	idling_on_turn(&w->idling, n_frames, mono_from_us(w->now_us++));
	return idling_take_step(&w->idling);
}

static struct steps carry_for_a_second(struct worker *w, struct traffic t)
{
	struct steps steps = { { 0 } };
	for (const uint64_t end_us = w->now_us + SECOND_US; w->now_us < end_us;) {
		if (t.is_large)
			idling_on_large_frame(&w->idling);
		ck_assert_int_eq(turn(w, t.n_frames), IDLING_POLL);
		for (const uint64_t next_us = w->now_us + t.gap_us; w->now_us < next_us;) {
			const enum idling_step step = turn(w, 0);
			steps.n[step]++;
			w->now_us =
				step == IDLING_SLEEP ? next_us : w->now_us + t.wait_us + (step == IDLING_NAP ? IDLING_NAP_US : 0);
		}
	}
	return steps;
}

static const struct traffic requests = { .n_frames = 1, .gap_us = IDLING_YIELDS_US - 1 };
static const struct traffic heavy = { .n_frames = IDLING_HEAVY_FRAMES, .gap_us = 100 };

static void expect_to_settle_on(struct worker *w, struct traffic t, enum idling_step step)
{
	(void)carry_for_a_second(w, t);
	const struct steps steps = carry_for_a_second(w, t);
	for (enum idling_step s = IDLING_POLL; s <= IDLING_SLEEP; s++)
		ck_assert_msg((steps.n[s] > 0) == (s == step), "step %d was taken %u times", s, steps.n[s]);
}

START_TEST(the_step_follows_the_traffic)
{
	struct worker w = { .now_us = 0 };
	expect_to_settle_on(&w, (struct traffic){ .n_frames = 45, .gap_us = 100, .is_large = true }, IDLING_YIELD);
	expect_to_settle_on(&w, heavy, IDLING_NAP);
	expect_to_settle_on(&w, requests, IDLING_YIELD);
	expect_to_settle_on(&w, (struct traffic){ .n_frames = 1, .gap_us = IDLING_YIELDS_US }, IDLING_SLEEP);
	expect_to_settle_on(&w, (struct traffic){ .n_frames = 256, .gap_us = IDLING_LAP_US }, IDLING_SLEEP);
}
END_TEST

START_TEST(a_worker_sleeps_soon_after_the_last_frame)
{
	struct worker w = { .now_us = 0 };
	const struct traffic last = { .n_frames = 1, .gap_us = SECOND_US };
	(void)carry_for_a_second(&w, requests);
	ck_assert_uint_eq(carry_for_a_second(&w, last).n[IDLING_YIELD], IDLING_YIELDS_US);
	(void)carry_for_a_second(&w, heavy);
	ck_assert_uint_eq(carry_for_a_second(&w, last).n[IDLING_NAP], IDLING_NAPS);
	ck_assert_int_eq(turn(&w, 0), IDLING_SLEEP);
}
END_TEST

static void expect_bounded_waits(struct traffic t, enum idling_step step)
{
	struct worker w = { .now_us = 0 };
	struct traffic crowded = t;
	crowded.wait_us = SLICE_US;
	expect_to_settle_on(&w, t, step);
	ck_assert_uint_le(carry_for_a_second(&w, crowded).n[step],
	                  (SECOND_US / IDLING_LATE_SHARE + IDLING_ALLOWANCE_US) / SLICE_US + 1);
	expect_to_settle_on(&w, t, step);
}

START_TEST(a_thread_that_computes_delays_the_worker_for_a_small_share_of_the_time)
{
	expect_bounded_waits(requests, IDLING_YIELD);
	expect_bounded_waits(heavy, IDLING_NAP);
}
END_TEST

START_TEST(a_long_stall_is_soon_forgotten)
{
	struct worker w = { .now_us = 0 };
	(void)carry_for_a_second(&w, requests);
	w.now_us += 60ull * SECOND_US;
	expect_to_settle_on(&w, requests, IDLING_YIELD);
}
END_TEST

START_TEST(a_worker_on_a_shared_uplink_makes_one_empty_turn_for_each_arrival)
{
	struct worker w = { .idling.never_yields = true };
	for (uint32_t gap_us = 1; gap_us <= 2 * IDLING_YIELDS_US; gap_us *= 2) {
		expect_to_settle_on(&w, (struct traffic){ .n_frames = 1, .gap_us = gap_us }, IDLING_SLEEP);
		expect_to_settle_on(&w, (struct traffic){ .n_frames = 45, .gap_us = gap_us, .is_large = true }, IDLING_SLEEP);
	}
	expect_to_settle_on(&w, heavy, IDLING_NAP);
}
END_TEST

SUITE_MAIN("idling", a_worker_on_a_shared_uplink_makes_one_empty_turn_for_each_arrival, the_step_follows_the_traffic,
           a_worker_sleeps_soon_after_the_last_frame,
           a_thread_that_computes_delays_the_worker_for_a_small_share_of_the_time, a_long_stall_is_soon_forgotten)
