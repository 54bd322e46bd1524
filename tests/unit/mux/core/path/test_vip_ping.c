// A mux's pings to a floating IP with a limit, whose VM would get any other ping.
#include "tests/support/suite.h"

#include "mux/core/path/host_probe.h"
#include "mux/core/path/vip_ping.h"
#include "tests/unit/mux/fixture.h"

#define COOKIE (PATH_COOKIE_OF_VIP | 5)

static const char *const vips[] = { "203.0.113.10", "2001:db8:100::10" };
static struct fixture *f;
static struct path_notes replies;

static void set_up(void)
{
	static const char *const dips[] = { "10.1.1.1", "2001:db8:1::1" };
	f = fixture_create(MUX_ADDRESS);
	f->worker.path_answers = &replies;
	fixture_change(f, (struct change){ .key.kind = OBJECT_KEYS, .keys.signing = { 7, "a key for tests" } });
	for (int i = 0; i < 2; i++) {
		struct vip_config *vip = test_empty_vip(vips[i]);
		vip->vm.dip = test_addr(dips[i]);
		vip->limits = (struct vip_limits){ .pps = 1, .burst_ms = 1000 };
		fixture_put_vip(f, vip);
	}
}

static void route_back(struct test_frame *frame)
{
	ck_assert(test_checksums_ok(test_data(frame), frame->len, NULL));
	ck_assert_mem_eq(test_data(frame), &GATEWAY_MAC, MAC_BYTES);
	memcpy(test_data(frame), &MUX_MAC, MAC_BYTES);
	memcpy(test_data(frame) + MAC_BYTES, &GATEWAY_MAC, MAC_BYTES);
}

static struct test_frame ping_to(const char *addr)
{
	const struct path_note ping = { .addr = pin_addr_from_ip6(test_addr(addr).bytes), .stamp_us = 9, .cookie = COOKIE };
	struct test_frame frame = { .offset = TEST_HEADROOM };
	frame.len = host_probe_write(&f->worker, f->tables, &ping, test_data(&frame));
	route_back(&frame);
	return frame;
}

static void expect_reply(struct test_frame *frame, const char *from)
{
	const struct ip_addr addr = test_addr(from);
	struct path_note reply;
	ck_assert_int_eq(fixture_send(f, frame).verdict, MUX_CONSUMED);
	ck_assert(path_notes_take(&replies, &reply) && reply.cookie == COOKIE && reply.stamp_us == 9);
	ck_assert_mem_eq(&reply.addr, &addr, sizeof addr);
}

START_TEST(a_ping_is_answered_and_counts_only_as_a_received_frame)
{
	const char *const targets[] = { vips[0], vips[1], "203.0.113.99" };
	set_up();
	for (int i = 0; i < 3; i++) {
		struct test_frame frame = ping_to(targets[i]);
		ck_assert_int_eq(fixture_send(f, &frame).verdict, MUX_TO_UPLINK);
		route_back(&frame);
		expect_reply(&frame, targets[i]);
	}
	const struct mux_counters want = { .rx_packets = 6, .rx_bytes = f->worker.counters.rx_bytes };
	ck_assert(memcmp(&f->worker.counters, &want, sizeof want) == 0);
	fixture_destroy(f);
}
END_TEST

START_TEST(an_error_counts_if_it_is_about_routes_and_quotes_the_whole_ping)
{
	static const struct {
		uint8_t is_ip6, type, code;
		bool counts;
	} rows[] = { { 0, ICMP_UNREACHABLE, 0, true },
		         { 0, ICMP_TIME_EXCEEDED, 0, true },
		         { 0, ICMP_UNREACHABLE, ICMP_ADMIN_PROHIBITED, false },
		         { 1, ICMP6_UNREACHABLE, 0, true },
		         { 1, ICMP6_TIME_EXCEEDED, 0, true },
		         { 1, ICMP6_UNREACHABLE, ICMP6_ADMIN_PROHIBITED, false } };
	const struct test_tuple tuples[] = { { .src = MUX_GATEWAY, .dst = MUX_ADDRESS },
		                                 { .src = "2001:db8:f::1", .dst = MUX_ADDRESS6 } };
	set_up();
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		const struct test_frame ping = ping_to(vips[rows[i].is_ip6]);
		const uint32_t n_whole = ping.len - ETH_BYTES;
		for (uint32_t n = 0; n <= n_whole; n++) {
			struct path_note note = { 0 };
			struct test_frame error = test_icmp_error(&tuples[rows[i].is_ip6], rows[i].type, rows[i].code, &ping, n);
			ck_assert((fixture_send(f, &error).verdict == MUX_CONSUMED) == (n == n_whole));
			const bool is_noted = path_notes_take(&replies, &note);
			ck_assert(is_noted == (rows[i].counts && n == n_whole) && note.is_unroutable == is_noted);
		}
	}
	fixture_destroy(f);
}
END_TEST

START_TEST(errors_about_big_tunnel_packets_are_noted_but_cannot_fill_the_ring)
{
	const struct test_tuple tuples[] = { { .src = MUX_GATEWAY, .dst = MUX_ADDRESS },
		                                 { .src = "2001:db8:f::1", .dst = MUX_ADDRESS6 } };
	set_up();
	for (int is_ip6 = 0; is_ip6 < 2; is_ip6++) {
		const struct path_note note = { .addr =
			                                pin_addr_from_ip6(test_addr(is_ip6 ? "2001:db8:1::1" : "10.1.1.1").bytes) };
		const uint8_t type = is_ip6 ? ICMP6_PACKET_TOO_BIG : ICMP_UNREACHABLE;
		const uint32_t n_header = is_ip6 ? IP6_BYTES : IP4_BYTES;
		struct test_frame probe = { .offset = TEST_HEADROOM };
		const struct test_frame ping = ping_to(vips[is_ip6]);
		struct path_note taken;
		probe.len = host_probe_write(&f->worker, f->tables, &note, test_data(&probe));
		for (uint32_t i = 0; i < PATH_NOTES_MAX; i++) {
			const uint32_t n_quoted = i % 64;
			struct test_frame error = test_icmp_error(&tuples[is_ip6], type, is_ip6 ? 0 : 4, &probe, n_quoted);
			ck_assert((fixture_send(f, &error).verdict == MUX_CONSUMED) == (n_quoted >= n_header));
			error = test_icmp_error(&tuples[is_ip6], type, is_ip6 ? 0 : 4, &ping, n_quoted);
			ck_assert(fixture_send(f, &error).verdict != MUX_CONSUMED);
		}
		ck_assert(path_notes_count(&replies) > 0 && path_notes_count(&replies) < PATH_NOTES_MAX / 8);
		const struct ip_addr router = test_addr(tuples[is_ip6].src);
		while (path_notes_take(&replies, &taken))
			ck_assert(taken.cookie == PATH_COOKIE_TOO_BIG && memcmp(&taken.addr, &router, sizeof router) == 0);
	}
	fixture_destroy(f);
}
END_TEST

START_TEST(only_a_signed_ping_passes_the_limits)
{
	static struct gate gate;
	set_up();
	gate_init(&gate, 0, f->worker.now);
	for (int i = 0; i < 2; i++) {
		struct test_frame frame = ping_to(vips[i]);
		uint32_t n_refused = 0;
		for (int k = 0; k < 100; k++)
			ck_assert_int_eq(gate_ask(&gate, &f->worker, f->tables, test_data(&frame), frame.len), DROP_NONE);
		test_data(&frame)[frame.len - 1] ^= 1;
		for (int k = 0; k < 100; k++)
			n_refused += gate_ask(&gate, &f->worker, f->tables, test_data(&frame), frame.len) != DROP_NONE;
		ck_assert_uint_gt(n_refused, 0);
	}
	fixture_destroy(f);
}
END_TEST

START_TEST(the_signature_covers_the_message_and_both_addresses)
{
	set_up();
	for (int i = 0; i < 2; i++) {
		struct test_frame ping = ping_to(vips[i]);
		const uint32_t message = ping.len - PATH_MESSAGE_BYTES;
		ck_assert(vip_ping_is_ours(f->tables, test_data(&ping), ping.len));
		for (uint32_t at = ETH_BYTES + (i == 0 ? 12 : 8); at < ping.len; at++) {
			struct test_frame frame = ping;
			test_data(&frame)[at] ^= 2;
			test_fix_checksums(&frame);
			if (at <= message - sizeof(struct icmp_header) || at >= message)
				ck_assert_msg(!vip_ping_is_ours(f->tables, test_data(&frame), frame.len), "byte %u", at);
		}
	}
	fixture_destroy(f);
}
END_TEST

SUITE_MAIN("pings to VIPs", a_ping_is_answered_and_counts_only_as_a_received_frame,
           an_error_counts_if_it_is_about_routes_and_quotes_the_whole_ping, only_a_signed_ping_passes_the_limits,
           errors_about_big_tunnel_packets_are_noted_but_cannot_fill_the_ring,
           the_signature_covers_the_message_and_both_addresses)
