#include "common/packet/offload/large_watch.h"
#include "tests/support/packet_builder.h"
#include "tests/support/suite.h"

enum { PAYLOAD = 1000 };

static const struct test_tuple flows[] = {
	{ .src = "198.51.100.7", .dst = "10.1.1.11", .src_port = 40000, .dst_port = 80 },
	{ .src = "2001:db8::7", .dst = "fd00::11", .src_port = 40000, .dst_port = 80 },
	{ .src = "198.51.100.7", .dst = "10.1.1.11", .src_port = 40001, .dst_port = 80 },
};

static struct large_watch watch;
static uint64_t now_ms = 5;

// Returns whether it was large and stayed whole.
static bool give(const struct test_tuple *t, uint32_t seq, bool is_large)
{
	struct test_frame f = test_tcp(t, TCP_ACK, NULL, PAYLOAD);
	((struct tcp_header *)(test_data(&f) + f.len - PAYLOAD) - 1)->seq = be32_from(seq);
	const bool is_whole = is_large && large_watch_allows(&watch, now_ms);
	large_watch_on_sent(&watch, test_data(&f), f.len);
	if (is_whole)
		large_watch_on_whole(&watch, test_data(&f), f.len, now_ms);
	return is_whole;
}

static void answer(const struct test_tuple *t, uint8_t flags, uint32_t ack)
{
	const struct test_tuple back = { .src = t->dst, .dst = t->src, .src_port = t->dst_port, .dst_port = t->src_port };
	struct test_frame f = test_tcp(&back, flags, "", 0);
	((struct tcp_header *)(test_data(&f) + f.len) - 1)->ack = be32_from(ack);
	large_watch_on_received(&watch, test_data(&f), f.len);
}

static void acknowledge(const struct test_tuple *t, uint32_t ack)
{
	answer(t, TCP_ACK, ack);
}

static void lose(const struct test_tuple *t, uint32_t seq)
{
	ck_assert(give(t, seq, true));
	acknowledge(t, seq);
	acknowledge(&flows[2], seq + PAYLOAD);
	give(t, seq, false);
	acknowledge(t, seq + PAYLOAD);
}

START_TEST(a_guest_that_drops_large_frames_gets_none_until_a_trial_succeeds)
{
	static const uint32_t pauses_ms[] = { 1000, 8000, 64000, 64000 };
	for (const struct test_tuple *t = flows; t < flows + 2; t++) {
		watch = (struct large_watch){ 0 };
		lose(t, 0);
		for (uint32_t i = 0; i < 4; i++) {
			lose(t, (i + 1) * PAYLOAD);
			now_ms += pauses_ms[i] - 1;
			ck_assert(!large_watch_allows(&watch, now_ms));
			now_ms++;
		}
		ck_assert(give(t, UINT32_MAX, true));
		ck_assert(!give(t, PAYLOAD - 1, true));
		acknowledge(t, PAYLOAD - 1);
		ck_assert(!large_watch_is_cutting(&watch));
	}
}
END_TEST

START_TEST(single_losses_and_those_of_other_frames_change_nothing)
{
	watch = (struct large_watch){ 0 };
	for (uint32_t seq = 0; seq < 10 * PAYLOAD; seq += 2 * PAYLOAD) {
		lose(flows, seq);
		ck_assert(give(flows, seq + PAYLOAD, true));
		give(flows, seq, false);
		give(&flows[2], seq + PAYLOAD, false);
		acknowledge(flows, seq + 2 * PAYLOAD);
	}
}
END_TEST

START_TEST(the_sample_of_a_dead_connection_is_replaced)
{
	watch = (struct large_watch){ 0 };
	ck_assert(give(&flows[1], 0, true));
	now_ms += LARGE_WATCH_SAMPLE_MS;
	lose(flows, 0);
	ck_assert(give(&flows[1], PAYLOAD, true));
	answer(&flows[1], TCP_RST, 0);
	lose(flows, PAYLOAD);
	ck_assert(large_watch_is_cutting(&watch));
}
END_TEST

SUITE_MAIN("large-watch", a_guest_that_drops_large_frames_gets_none_until_a_trial_succeeds,
           single_losses_and_those_of_other_frames_change_nothing, the_sample_of_a_dead_connection_is_replaced)
