#include "common/packet/offload/moderation.h"
#include "tests/support/packet_builder.h"
#include "tests/support/suite.h"

enum { LARGE_BYTES = 65536, LAP_FRAMES = MODERATION_LAP_BYTES / LARGE_BYTES };

static const struct test_tuple flows[] = {
	{ .src = "198.51.100.7", .dst = "10.1.1.11", .src_port = 40000, .dst_port = 80 },
	{ .src = "2001:db8::7", .dst = "fd00::11", .src_port = 40000, .dst_port = 80 },
};

static uint64_t now_us;

static void download(struct moderation *m, uint32_t n_frames, uint32_t gap_us, uint32_t n_acks_each)
{
	for (uint32_t i = 0; i < n_frames; i++) {
		struct test_frame ack = test_tcp(&flows[i % 2], TCP_ACK, "", 0);
		now_us += gap_us;
		moderation_on_large(m, MODERATION_FROM_VM, LARGE_BYTES, now_us);
		for (uint32_t k = 0; k < n_acks_each; k++)
			moderation_on_ordinary(m, MODERATION_TO_VM, test_data(&ack), ack.len);
	}
}

START_TEST(a_stream_pauses_from_its_first_lap_until_it_falls_silent)
{
	struct moderation m = { 0 };
	download(&m, LAP_FRAMES - 1, 100, 1);
	ck_assert_uint_eq(moderation_take_pause(&m), 0);
	for (uint32_t round = 0; round < 2; round++) {
		download(&m, 1, 100, 1);
		for (uint32_t i = 0; i < MODERATION_PAUSES; i++)
			ck_assert_uint_eq(moderation_take_pause(&m), MODERATION_PAUSE_MAX_US);
		ck_assert_uint_eq(moderation_take_pause(&m), 0);
	}
}
END_TEST

START_TEST(a_pause_collects_one_batch)
{
	static const struct {
		uint32_t gap_us, n_acks_each, pause_us;
	} cases[] = {
		{ 20, 1, 80 },
		{ 100, 63, 50 },
		{ 0, 1, MODERATION_PAUSE_MIN_US },
		{ UINT32_MAX, 1, MODERATION_PAUSE_MAX_US },
	};
	struct moderation m = { 0 };
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		download(&m, 2 * LAP_FRAMES, cases[i].gap_us, cases[i].n_acks_each);
		ck_assert_uint_eq(moderation_take_pause(&m), cases[i].pause_us);
	}
}
END_TEST

START_TEST(a_request_ends_the_stream_and_its_response_starts_none)
{
	struct test_frame requests[] = {
		test_tcp(&flows[0], TCP_ACK, "?", 1),
		test_tcp(&flows[1], TCP_ACK, "?", 1),
		test_tcp(&flows[0], TCP_SYN, "", 0),
		test_udp(&flows[0], "?", 1),
	};
	struct moderation m = { 0 };
	for (size_t i = 0; i < sizeof requests / sizeof *requests; i++) {
		download(&m, LAP_FRAMES, 100, 1);
		moderation_on_ordinary(&m, MODERATION_FROM_VM, test_data(&requests[i]), requests[i].len);
		ck_assert(moderation_has_stream(&m));
		moderation_on_ordinary(&m, MODERATION_TO_VM, test_data(&requests[i]), requests[i].len);
		download(&m, LAP_FRAMES - 1, 100, 1);
		ck_assert_uint_eq(moderation_take_pause(&m), 0);
	}
	download(&m, 1, 100, 1);
	moderation_on_large(&m, MODERATION_TO_VM, LARGE_BYTES, now_us);
	ck_assert_uint_eq(moderation_take_pause(&m), 0);
}
END_TEST

SUITE_MAIN("moderation", a_stream_pauses_from_its_first_lap_until_it_falls_silent, a_pause_collects_one_batch,
           a_request_ends_the_stream_and_its_response_starts_none)
