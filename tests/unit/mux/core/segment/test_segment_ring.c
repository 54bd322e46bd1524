#include "mux/core/segment/segment_ring.h"
#include "tests/support/suite.h"

static struct segment_ring ring;
static uint32_t n_put;
static uint32_t n_taken;

static void put_frames(uint32_t n)
{
	for (; n > 0; n--, n_put++)
		ck_assert(segment_ring_put(&ring, (const uint8_t *)&n_put, sizeof n_put));
}

static void take_frames(uint32_t n)
{
	struct segment_frame frame;
	for (; n > 0; n--, n_taken++) {
		ck_assert(segment_ring_take(&ring, &frame));
		ck_assert_mem_eq(frame.data, &n_taken, sizeof n_taken);
	}
}

START_TEST(a_calm_ring_uses_its_first_slots_and_a_busy_one_all)
{
	ring.n_written = ring.n_read = UINT32_MAX - SEGMENT_RING_FRAMES;
	for (int i = 0; i < 100; i++) {
		put_frames(3);
		take_frames(3);
	}
	for (uint32_t i = 3; i < SEGMENT_RING_FRAMES; i++)
		ck_assert_uint_eq(ring.items[i].len, 0);
	put_frames(5);
	take_frames(4);
	put_frames(SEGMENT_RING_FRAMES - 1);
	ck_assert(!segment_ring_put(&ring, (const uint8_t *)"", 1));
	take_frames(SEGMENT_RING_FRAMES);
	ck_assert_uint_eq(segment_ring_room(&ring), SEGMENT_RING_FRAMES);
}
END_TEST

SUITE_MAIN("segment ring", a_calm_ring_uses_its_first_slots_and_a_busy_one_all)
