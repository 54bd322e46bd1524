// The rate, order and bounds of the queues in front of egress limits.
#include <string.h>

#include "common/base/allowance.h"
#include "hostagent/core/walls/shaper.h"
#include "tests/support/suite.h"

#define BYTES 1000u

static struct shaper s;
static struct mono_time now;
static uint16_t n_queued; // the number of each packet is in its `to`

static void begin(void)
{
	memset(&s, 0, sizeof s);
	s.has_queues = true;
	now = mono_from_us(1000000000);
	n_queued = 0;
}

static bool passes(uint16_t lane, uint64_t bps, uint32_t n_packets)
{
	const struct shaper_request request = { lane, { .bits = allowance_bits_price(bps) }, n_packets, n_packets * BYTES };
	return shaper_pass(&s, &request, now);
}

// Sends packets until one is refused. Returns how many passed at once.
static uint32_t fill(uint16_t lane, uint64_t bps)
{
	uint32_t n = 0;
	while (passes(lane, bps, 1))
		n++;
	while (shaper_refusal(&s, lane) == DROP_NONE)
		shaper_put(&s, (struct shaper_frame){ .frame = &s, .lane = lane, .to = n_queued++ }, BYTES);
	ck_assert_int_eq(shaper_refusal(&s, lane), DROP_OVER_DIP_BPS);
	return n;
}

START_TEST(packets_leave_in_order_at_the_rate_of_the_limit)
{
	for (uint64_t bps = 80000; bps <= 800000000; bps *= 10) {
		struct shaper_frame frame;
		begin();
		ck_assert_uint_eq(fill(0, bps), bps / 8 / BYTES / 10 + 1);
		const struct mono_time began = now;
		for (uint16_t i = 0; i < 2000; i++) {
			ck_assert_uint_eq(shaper_take(&s, now, &frame, 1), 0);
			now = s.due;
			ck_assert_uint_eq(fill(0, bps), 0); // nothing overtakes
			ck_assert_uint_eq(shaper_take(&s, now, &frame, 1), 1);
			ck_assert_uint_eq(frame.to, i);
		}
		ck_assert_uint_eq(mono_elapsed_us(began, now), 2000ull * BYTES * 8 * 1000000 / bps);
	}
}
END_TEST

START_TEST(a_lane_is_bounded_by_time_and_leaves_room_for_others)
{
	static const uint32_t rows[][2] = {
		{ 16000, 2 }, { 80000, SHAPER_PACKETS_MIN }, { 8000000, 50 }, { 800000000, SHAPER_PACKETS / 2 }
	};
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		begin();
		(void)fill(0, rows[i][0]);
		ck_assert_uint_eq(s.n, rows[i][1]);
	}
	for (uint16_t lane = 1; lane < SHAPER_LANES; lane++)
		ck_assert_uint_eq(fill(lane, 8000000), 101);
	ck_assert_uint_eq(s.n, SHAPER_PACKETS);
}
END_TEST

START_TEST(a_frame_that_is_larger_than_a_burst_waits_and_is_not_overtaken)
{
	begin();
	ck_assert(passes(0, 800000, 10));
	ck_assert(!passes(1, 800000, 11));
	ck_assert(!passes(1, 800000, 1));
}
END_TEST

START_TEST(frames_from_and_to_a_closed_port_are_given_back)
{
	static const bool is_open[SHAPER_LANES / 2] = { true, true };
	static const uint16_t ways[][2] = { { 0, 2 }, { 0, 1 }, { 2, UINT16_MAX }, { 0, UINT16_MAX } };
	struct shaper_frame frames[4];
	uint32_t cursor = 0;
	begin();
	for (size_t i = 0; i < 4; i++)
		shaper_put(
			&s,
			(struct shaper_frame){ .frame = &frames[i], .lane = shaper_lane_of(ways[i][0], true), .to = ways[i][1] },
			BYTES);
	ck_assert_ptr_eq(shaper_cancel_next(&s, is_open, &cursor), &frames[0]);
	ck_assert_ptr_eq(shaper_cancel_next(&s, is_open, &cursor), &frames[2]);
	ck_assert_ptr_null(shaper_cancel_next(&s, is_open, &cursor));
	ck_assert_uint_eq(shaper_take(&s, now, frames, 4), 2);
	ck_assert_uint_eq(s.n + s.n_busy, 0);
}
END_TEST

SUITE_MAIN("shaper", packets_leave_in_order_at_the_rate_of_the_limit,
           a_lane_is_bounded_by_time_and_leaves_room_for_others,
           a_frame_that_is_larger_than_a_burst_waits_and_is_not_overtaken,
           frames_from_and_to_a_closed_port_are_given_back)
