// The watchdog's judgement: who hangs, and that what it did not see is held against nobody.
#include "tests/support/suite.h"

#include "common/base/watchdog.h"

#define LIMIT_MS 600
#define LOOKS_TO_LIMIT (LIMIT_MS * 1000 / WATCHDOG_LOOK_US)

struct scene {
	struct watchdog watchdog;
	struct watchdog_sight sight;
	struct mono_time now;
};

static struct scene begin(void)
{
	struct scene s = { .sight = { .n_workers = 1, .turns = { 100, 50 } }, .now = mono_from_us(5000000) };
	watchdog_init(&s.watchdog, LIMIT_MS, &s.sight, s.now);
	return s;
}

// `after_us` later, in which the threads made so many turns.
static enum watchdog_verdict look(struct scene *s, uint64_t worker, uint64_t control, uint64_t after_us)
{
	s->sight.turns[WATCHDOG_WORKER] += worker;
	s->sight.turns[WATCHDOG_CONTROL] += control;
	s->now = mono_add_us(s->now, after_us);
	return watchdog_look(&s->watchdog, &s->sight, s->now);
}

static enum watchdog_verdict look_often(struct scene *s, int n, uint64_t worker, uint64_t control)
{
	enum watchdog_verdict verdict = WATCHDOG_MOVES;
	for (int i = 0; i < n && verdict == WATCHDOG_MOVES; i++)
		verdict = look(s, worker, control, WATCHDOG_LOOK_US);
	return verdict;
}

START_TEST(what_moves_is_left_alone)
{
	struct scene s = begin();
	ck_assert_int_eq(look_often(&s, 1000, 7, 1), WATCHDOG_MOVES);
}
END_TEST

START_TEST(a_worker_that_stands_still_hangs_at_the_limit_and_not_before)
{
	struct scene s = begin();
	ck_assert_int_eq(look_often(&s, LOOKS_TO_LIMIT - 1, 0, 1), WATCHDOG_MOVES);
	ck_assert_int_eq(look(&s, 0, 1, WATCHDOG_LOOK_US), WATCHDOG_WORKER_HANGS);
}
END_TEST

START_TEST(each_of_several_workers_must_move)
{
	for (uint32_t still = 0; still < 3; still++) {
		struct scene s = begin();
		s.sight.n_workers = 3;
		enum watchdog_verdict verdict = WATCHDOG_MOVES;
		for (int i = 0; i < LOOKS_TO_LIMIT; i++) {
			ck_assert_int_eq(verdict, WATCHDOG_MOVES);
			for (uint32_t k = 0; k < 3; k++)
				s.sight.turns[WATCHDOG_WORKER + k] += k != still;
			verdict = look(&s, 0, 1, WATCHDOG_LOOK_US);
		}
		ck_assert_int_eq(verdict, WATCHDOG_WORKER_HANGS);
	}
}
END_TEST

START_TEST(a_control_thread_that_stands_still_hangs_at_the_limit_and_not_before)
{
	struct scene s = begin();
	ck_assert_int_eq(look_often(&s, LOOKS_TO_LIMIT - 1, 1, 0), WATCHDOG_MOVES);
	ck_assert_int_eq(look(&s, 1, 0, WATCHDOG_LOOK_US), WATCHDOG_CONTROL_HANGS);
}
END_TEST

START_TEST(one_turn_in_time_is_a_new_beginning)
{
	struct scene s = begin();
	for (int i = 0; i < 10; i++) {
		ck_assert_int_eq(look_often(&s, LOOKS_TO_LIMIT - 1, 0, 0), WATCHDOG_MOVES);
		ck_assert_int_eq(look(&s, 1, 1, WATCHDOG_LOOK_US), WATCHDOG_MOVES);
	}
}
END_TEST

// A machine that was suspended for an hour, or so busy that the watchdog came late each time.
START_TEST(a_late_look_counts_as_one)
{
	struct scene s = begin();
	ck_assert_int_eq(look(&s, 0, 0, 3600000000ull), WATCHDOG_MOVES);
	for (int i = 2; i < LOOKS_TO_LIMIT; i++)
		ck_assert_int_eq(look(&s, 0, 0, 400000), WATCHDOG_MOVES);
	ck_assert_int_eq(look(&s, 0, 0, WATCHDOG_LOOK_US), WATCHDOG_WORKER_HANGS);
}
END_TEST

START_TEST(looks_that_come_early_count_as_what_they_are)
{
	struct scene s = begin();
	for (int i = 1; i < LOOKS_TO_LIMIT * 5; i++)
		ck_assert_int_eq(look(&s, 0, 0, WATCHDOG_LOOK_US / 5), WATCHDOG_MOVES);
	ck_assert_int_eq(look(&s, 0, 0, WATCHDOG_LOOK_US / 5), WATCHDOG_WORKER_HANGS);
}
END_TEST

START_TEST(long_work_gives_the_control_thread_time_and_the_worker_none)
{
	struct scene s = begin();
	s.sight.is_in_long_work = true;
	ck_assert_int_eq(look_often(&s, LOOKS_TO_LIMIT - 1, 0, 0), WATCHDOG_MOVES);
	ck_assert_int_eq(look(&s, 0, 0, WATCHDOG_LOOK_US), WATCHDOG_WORKER_HANGS);
	s = begin();
	s.sight.is_in_long_work = true;
	ck_assert_int_eq(look_often(&s, WATCHDOG_WORK_US / WATCHDOG_LOOK_US - 1, 1, 0), WATCHDOG_MOVES);
	ck_assert_int_eq(look(&s, 1, 0, WATCHDOG_LOOK_US), WATCHDOG_CONTROL_HANGS);
}
END_TEST

START_TEST(after_long_work_the_loop_must_turn_at_once)
{
	struct scene s = begin();
	s.sight.is_in_long_work = true;
	ck_assert_int_eq(look_often(&s, 3 * LOOKS_TO_LIMIT, 1, 0), WATCHDOG_MOVES);
	s.sight.is_in_long_work = false;
	ck_assert_int_eq(look(&s, 1, 1, WATCHDOG_LOOK_US), WATCHDOG_MOVES);
	ck_assert_int_eq(look_often(&s, LOOKS_TO_LIMIT, 1, 0), WATCHDOG_CONTROL_HANGS);
}
END_TEST

START_TEST(a_thread_that_waits_for_a_cpu_is_charged_only_for_the_time_that_it_got)
{
	for (int thread = WATCHDOG_CONTROL; thread <= WATCHDOG_WORKER; thread++) {
		const bool is_worker = thread == WATCHDOG_WORKER;
		struct scene s = begin();
		s.sight.is_runnable[thread] = true;
		ck_assert_int_eq(look_often(&s, 1000, !is_worker, is_worker), WATCHDOG_MOVES);
		for (int i = 1; i < 5 * LOOKS_TO_LIMIT; i++) { // an endless loop, with a fifth of a CPU
			s.sight.cpu_us[thread] += WATCHDOG_LOOK_US / 5;
			ck_assert_int_eq(look_often(&s, 1, !is_worker, is_worker), WATCHDOG_MOVES);
		}
		s.sight.cpu_us[thread] += WATCHDOG_LOOK_US / 5;
		ck_assert_int_eq(look_often(&s, 1, !is_worker, is_worker),
		                 is_worker ? WATCHDOG_WORKER_HANGS : WATCHDOG_CONTROL_HANGS);
	}
}
END_TEST

START_TEST(the_control_thread_may_wait_for_a_worker_that_gets_no_cpu)
{
	struct scene s = begin();
	s.sight.is_runnable[WATCHDOG_WORKER] = true;
	ck_assert_int_eq(look_often(&s, 1000, 0, 0), WATCHDOG_MOVES);
	ck_assert_int_eq(look_often(&s, LOOKS_TO_LIMIT, 1, 0), WATCHDOG_CONTROL_HANGS);
}
END_TEST

// The last turn comes just after a look, which is the worst moment.
START_TEST(rare_looks_do_not_prolong_a_hang)
{
	static const uint32_t limits_ms[] = { WATCHDOG_MS_MIN, LIMIT_MS, WATCHDOG_SLOW_MS, 3100, 5000, WATCHDOG_MS_MAX };
	for (size_t i = 0; i < sizeof limits_ms / sizeof *limits_ms; i++) {
		const uint64_t limit_us = (uint64_t)limits_ms[i] * 1000;
		const uint64_t look_us = watchdog_look_us(limits_ms[i]);
		struct scene s = begin();
		watchdog_init(&s.watchdog, limits_ms[i], &s.sight, s.now);
		const struct mono_time hung = s.now;
		enum watchdog_verdict verdict = look(&s, 1, 1, look_us);
		while (verdict == WATCHDOG_MOVES)
			verdict = look(&s, 0, 1, look_us);
		ck_assert_uint_gt(mono_elapsed_us(hung, s.now), limit_us - look_us);
		ck_assert_uint_le(mono_elapsed_us(hung, s.now), limit_us + WATCHDOG_LOOK_US);
	}
}
END_TEST

SUITE_MAIN("watchdog", rare_looks_do_not_prolong_a_hang,
           a_thread_that_waits_for_a_cpu_is_charged_only_for_the_time_that_it_got,
           the_control_thread_may_wait_for_a_worker_that_gets_no_cpu, what_moves_is_left_alone,
           a_worker_that_stands_still_hangs_at_the_limit_and_not_before, each_of_several_workers_must_move,
           a_control_thread_that_stands_still_hangs_at_the_limit_and_not_before, one_turn_in_time_is_a_new_beginning,
           a_late_look_counts_as_one, looks_that_come_early_count_as_what_they_are,
           long_work_gives_the_control_thread_time_and_the_worker_none, after_long_work_the_loop_must_turn_at_once)
