// The site's time. The right offset is TRUE_US, and all others are given in seconds from it.
#include "tests/support/suite.h"

#include "manager/core/clock/site_clock.h"

#define S 1000000LL
#define TRUE_US (1800000000 * S)
enum { MINUTE = 60, HOUR = 3600, DAY = 86400 };

static struct site_clock c;
static struct mono_time now;

static void start_at(uint64_t uptime_s, int64_t error_s)
{
	now = mono_from_us(uptime_s * S);
	site_clock_init(&c, now, TRUE_US + error_s * S, TRUE_US + now.us);
}

static void hear(uint64_t id, int64_t error_s)
{
	site_clock_note_reading(&c, &(struct clock_reading){ id, TRUE_US + error_s * S, now });
}

// Returns the error of the site's time.
static int64_t step_after(uint64_t seconds, int64_t error_s)
{
	now = mono_add_us(now, seconds * S);
	site_clock_step(&c, now, TRUE_US + error_s * S);
	return (c.site_us - TRUE_US) / S;
}

START_TEST(a_jump_is_ignored_for_its_own_size_and_at_most_an_hour)
{
	static const int64_t rows[][2] = { { 2, 2 }, { -MINUTE, MINUTE }, { 30 * DAY, HOUR }, { -30 * DAY, HOUR } };
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		start_at(DAY, 0);
		ck_assert_int_eq(step_after(DAY, rows[i][0]), 0);
		ck_assert_int_eq(step_after((uint64_t)rows[i][1] - 1, rows[i][0]), 0);
		ck_assert_int_eq(step_after(1, rows[i][0]), rows[i][0]);
		ck_assert_int_eq(step_after(1, 0), 0); // the way back needs no proof
		ck_assert_int_eq(step_after(1, rows[i][0]), 0);
		ck_assert_uint_eq(c.n_jumps, 3);
		ck_assert_uint_eq(c.n_steps, 2);
	}
}
END_TEST

START_TEST(a_leap_second_is_followed_at_once)
{
	start_at(DAY, 0);
	ck_assert_int_eq(step_after(DAY, -1), -1);
	ck_assert_uint_eq(c.n_jumps, 0);
}
END_TEST

START_TEST(each_further_jump_must_last_by_itself)
{
	start_at(DAY, 0);
	for (int64_t days = 1; days < 5; days++)
		ck_assert_int_eq(step_after(HOUR - 1, days * DAY), 0);
}
END_TEST

START_TEST(a_correction_is_followed_at_once)
{
	start_at(10, -200 * DAY); // NTP answers after a boot
	ck_assert_int_eq(step_after(289, 0), 0);
	ck_assert_int_eq(step_after(1, DAY), 0);

	start_at(DAY, -200 * DAY); // the clock was behind the state
	site_clock_note_passed(&c, TRUE_US);
	ck_assert_int_eq(step_after(DAY, 0), 0);

	start_at(DAY, 30 * DAY); // the site was not off after all
	ck_assert_int_eq(step_after(MINUTE, 0), 0);

	start_at(DAY, -DAY); // the other manager was right
	hear(2, 0);
	ck_assert_int_eq(step_after(1, 0), 0);
}
END_TEST

START_TEST(of_two_clocks_the_earlier_wins_unless_there_is_evidence)
{
	start_at(DAY, 0);
	hear(2, -HOUR);
	ck_assert_int_eq(step_after(1, 0), -HOUR);
	site_clock_note_passed(&c, TRUE_US + now.us);
	ck_assert_int_eq(step_after(1, 0), 0);
	for (int i = 0; i < 10; i++) { // the slow clock passes the state's time, and is still wrong
		hear(2, -HOUR);
		ck_assert_int_eq(step_after(HOUR / 2, 0), 0);
	}
}
END_TEST

START_TEST(a_reading_counts_for_an_hour_and_the_oldest_makes_room)
{
	start_at(DAY, DAY);
	for (uint64_t id = 1; id <= REPLICAS_MAX + 1; id++)
		hear(id, 0);
	ck_assert_uint_eq(c.n_readings, REPLICAS_MAX);
	ck_assert_uint_eq(c.readings[0].manager_id, 2);
	ck_assert_int_eq(step_after(HOUR - 1, DAY), 0);
	ck_assert_int_eq(step_after(1, DAY), DAY);
}
END_TEST

static int64_t random_error_s(void)
{
	const int64_t size = (random() % (1 << random() % 30)) * 4;
	return random() % 2 == 0 ? size : -size / 4 * 2;
}

// Manager 0 is the observed one. Once all have agreed, one clock of two, or any minority, may do anything.
START_TEST(a_minority_of_clocks_never_moves_the_time)
{
	srandom((unsigned)test_seed());
	for (int round = 0; round < 2000; round++) {
		const long n = 2 + random() % (REPLICAS_MAX - 1);
		const long n_wrong = n == 2 ? 1 : (n - 1) / 2;
		const long first_wrong = random() % 2;
		int64_t errors_s[REPLICAS_MAX] = { 0 };
		start_at((uint64_t)(random() % HOUR), 0);
		for (int step = 0; step < 50; step++) {
			for (long id = 1; id < n; id++)
				hear((uint64_t)id, errors_s[id]);
			ck_assert_int_eq(step_after((uint64_t)(random() % HOUR), errors_s[0]), 0);
			if (random() % 4 == 0)
				errors_s[first_wrong + random() % n_wrong] = random_error_s();
		}
	}
}
END_TEST

SUITE_MAIN("site clock", a_jump_is_ignored_for_its_own_size_and_at_most_an_hour, a_leap_second_is_followed_at_once,
           each_further_jump_must_last_by_itself, a_correction_is_followed_at_once,
           of_two_clocks_the_earlier_wins_unless_there_is_evidence,
           a_reading_counts_for_an_hour_and_the_oldest_makes_room, a_minority_of_clocks_never_moves_the_time)
