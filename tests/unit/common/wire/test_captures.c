// What the leader asks of muxes and agents for a capture, and what they send.
#include "tests/support/suite.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/wire/message.h"
#include "tests/support/vip_builder.h"

static struct message pass(const struct message *m)
{
	struct message read;
	struct error err = { 0 };
	uint8_t *bytes;
	size_t n;
	ck_assert_int_eq(message_encode(m, &bytes, &n), 0);
	ck_assert_msg(message_decode(bytes, n, &read, &err) == 0, "%s", err.text);
	memory_free(bytes);
	return read;
}

START_TEST(requests_and_replies_come_back_equal)
{
	uint8_t frame[] = { 1, 2, 3 };
	struct captured_packet packets[] = {
		{ .time_us = 1798016412067807,
		  .port = "uplink",
		  .length = 1514,
		  .comment = "mux1: dropped",
		  .n_bytes = 3,
		  .bytes = frame },
		{ .time_us = 1 },
	};
	const struct message request = { .type = MESSAGE_CAPTURE_REQUEST,
		                             .capture_request = { .id = 7,
		                                                  .vip = test_addr("203.0.113.10"),
		                                                  .dip = test_addr("2001:db8::1"),
		                                                  .port = 80,
		                                                  .protocol = 6,
		                                                  .duration_ms = 10000,
		                                                  .n_packets = 100,
		                                                  .snaplen = 96,
		                                                  .node = "mux1" } };
	const struct message reply = { .type = MESSAGE_CAPTURE_REPLY,
		                           .capture = { .id = 7,
		                                        .node = "mux1",
		                                        .n_packets = 2,
		                                        .packets = packets,
		                                        .n_lost = 3,
		                                        .ended = "time",
		                                        .more = true } };
	struct message read = pass(&request);
	const struct capture_request *q = &read.capture_request;
	ck_assert(q->id == 7 && q->step == CAPTURE_BEGIN && q->port == 80 && q->protocol == 6 && q->snaplen == 96);
	ck_assert(q->duration_ms == 10000 && q->n_packets == 100 && strcmp(q->node, "mux1") == 0);
	ck_assert(ip_addr_equal(&q->vip, &request.capture_request.vip) && ip_addr_is_unspecified(&q->client));
	ck_assert(ip_addr_equal(&q->dip, &request.capture_request.dip));
	message_fini(&read);
	read = pass(&reply);
	const struct capture_reply *r = &read.capture;
	ck_assert(r->id == 7 && r->n_lost == 3 && r->more && r->n_packets == 2);
	ck_assert(strcmp(r->node, "mux1") == 0 && strcmp(r->ended, "time") == 0);
	ck_assert(r->packets[0].time_us == packets[0].time_us && r->packets[0].length == 1514 &&
	          r->packets[0].n_bytes == 3);
	ck_assert(memcmp(r->packets[0].bytes, frame, 3) == 0 && strcmp(r->packets[0].comment, "mux1: dropped") == 0);
	ck_assert_uint_eq(r->packets[1].n_bytes, 0);
	message_fini(&read);
	message_fini(&read); // twice is fine
}
END_TEST

START_TEST(a_step_that_is_not_known_is_refused)
{
	static const uint8_t bytes[] = { 0x92, 8, 2, 0x10, 3 };
	struct message m;
	struct error err = { 0 };
	ck_assert_int_eq(message_decode(bytes, sizeof bytes, &m, &err), ERR_MALFORMED);
}
END_TEST

SUITE_MAIN("captures", requests_and_replies_come_back_equal, a_step_that_is_not_known_is_refused)
