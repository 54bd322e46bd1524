// Which packets a capture is about, and the ring through which the control thread gets them.
#include "common/packet/capture/tap.h"

#include <string.h>

#include "common/packet/arp.h"
#include "tests/support/packet_builder.h"
#include "tests/support/suite.h"

#define VIP "203.0.113.10"
#define CLIENT "198.51.100.7"
#define DIP "10.1.1.11"
#define HOST "10.0.0.21"
#define VIP6 "2001:db8:5::10"
#define CLIENT6 "2001:db8:6::7"

static const struct test_tuple TO_VIP = { .src = CLIENT, .dst = VIP, .src_port = 40000, .dst_port = 80 };
static const struct test_tuple TO_VIP6 = { .src = CLIENT6, .dst = VIP6, .src_port = 40000, .dst_port = 80 };
static const struct test_tuple FROM_VM = { .src = DIP, .dst = CLIENT, .src_port = 8080, .dst_port = 40000 };
static const struct test_tuple FROM_VIP = { .src = VIP, .dst = CLIENT, .src_port = 80, .dst_port = 40000 };
static const struct test_tuple TUNNEL = { .src = "10.0.0.31", .dst = HOST };
static const struct test_tuple ROUTER = { .src = "192.0.2.1", .dst = VIP };

static void put_addr(uint8_t *to, const char *text)
{
	static const uint8_t mapped[12] = { 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff };
	if (strchr(text, ':') != NULL) {
		memcpy(to, test_ip6(text), 16);
		return;
	}
	const be32 addr = test_ip4(text);
	memcpy(to, mapped, sizeof mapped);
	memcpy(to + 12, &addr, 4);
}

static struct capture_filter filter_of(const char *vip, const char *client, const char *dip, uint16_t port,
                                       uint8_t protocol)
{
	struct capture_filter f = { .port = be16_from(port), .protocol = protocol };
	f.conditions = (vip ? CAPTURE_VIP : 0) | (client ? CAPTURE_CLIENT : 0) | (dip ? CAPTURE_DIP : 0) |
	               (port ? CAPTURE_PORT : 0) | (protocol ? CAPTURE_PROTOCOL : 0);
	if (vip != NULL)
		put_addr(f.vip, vip);
	if (client != NULL)
		put_addr(f.client, client);
	if (dip != NULL)
		put_addr(f.dip, dip);
	return f;
}

static bool matches(const struct capture_filter *f, const struct test_frame *frame)
{
	struct capture_headers h;
	capture_read_headers(frame->buf + frame->offset, frame->len, &h);
	return capture_filter_find(f, &h) == f->conditions;
}

START_TEST(addresses_and_ports_are_found_in_tunnels_and_in_what_errors_quote)
{
	const struct test_frame plain = test_tcp(&TO_VIP, TCP_SYN, NULL, 0);
	const struct test_frame tunneled = test_ipip(&TUNNEL, &plain);
	const struct test_frame reply = test_tcp(&FROM_VIP, TCP_ACK, NULL, 0);
	const struct test_frame error = test_icmp_error(&ROUTER, ICMP_UNREACHABLE, 4, &reply, 28);
	const struct test_frame plain6 = test_udp(&TO_VIP6, NULL, 30);
	const struct test_frame tunneled6 = test_ipip(&TUNNEL, &plain6);
	const struct test_frame arp = test_arp(ARP_REQUEST, &TEST_MAC_A, CLIENT, &TEST_MAC_B, VIP, &TEST_MAC_B);
	struct test_frame part = test_udp(&TO_VIP, NULL, 64);
	test_set_fragment(&part, 8, false);
	const struct {
		const char *what;
		struct capture_filter filter;
		const struct test_frame *frame;
		bool is_wanted;
	} rows[] = {
		{ "the VIP", filter_of(VIP, NULL, NULL, 0, 0), &plain, true },
		{ "in a tunnel", filter_of(VIP, CLIENT, NULL, 80, 6), &tunneled, true },
		{ "the tunnel's end", filter_of(NULL, NULL, HOST, 0, 0), &tunneled, true },
		{ "the client's port", filter_of(VIP, NULL, NULL, 40000, 0), &tunneled, true },
		{ "another port", filter_of(VIP, NULL, NULL, 81, 0), &plain, false },
		{ "another protocol", filter_of(VIP, NULL, NULL, 0, 17), &plain, false },
		{ "another client", filter_of(VIP, "198.51.100.8", NULL, 0, 0), &plain, false },
		{ "what an error quotes", filter_of(VIP, CLIENT, NULL, 80, 6), &error, true },
		{ "the error itself", filter_of(VIP, NULL, NULL, 0, 1), &error, true },
		{ "IPv6", filter_of(VIP6, CLIENT6, NULL, 80, 17), &plain6, true },
		{ "IPv6 in a tunnel", filter_of(VIP6, CLIENT6, NULL, 80, 17), &tunneled6, true },
		{ "a fragment may be of any port", filter_of(VIP, NULL, NULL, 80, 17), &part, true },
		{ "a fragment of another protocol", filter_of(VIP, NULL, NULL, 80, 6), &part, false },
		{ "ARP", filter_of(VIP, NULL, NULL, 0, 0), &arp, false },
	};
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
		ck_assert_msg(matches(&rows[i].filter, rows[i].frame) == rows[i].is_wanted, "%s", rows[i].what);
}
END_TEST

START_TEST(frames_that_are_cut_anywhere_are_read_as_far_as_they_go)
{
	const struct test_frame reply = test_tcp(&FROM_VIP, TCP_ACK, NULL, 0);
	const struct test_frame error = test_icmp_error(&ROUTER, ICMP_UNREACHABLE, 4, &reply, 28);
	const struct test_frame whole = test_ipip(&TUNNEL, &error);
	uint32_t n_before = 0;
	for (uint32_t n = 0; n <= whole.len; n++) {
		uint8_t *frame = malloc(n + 1); // so large that a sanitizer sees what is read beyond
		struct capture_headers h;
		memcpy(frame, whole.buf + whole.offset, n);
		capture_read_headers(frame, n, &h);
		ck_assert_uint_ge(h.n, n_before);
		n_before = h.n;
		free(frame);
	}
	ck_assert_uint_eq(n_before, 3);
}
END_TEST

// ---- taps ----

static uint64_t place;

static void pass(struct capture_tap *t, const struct test_frame *in, const struct test_frame *out,
                 enum capture_verdict verdict)
{
	const struct capture_outcome o = { .verdict = verdict,
		                               .reason = verdict == CAPTURE_DROPPED ? DROP_ACCESS_DENIED : DROP_NONE,
		                               .port = 3,
		                               .frame = out != NULL ? out->buf + out->offset : NULL,
		                               .n_bytes = out != NULL ? out->len : 0 };
	capture_note(t, 5, in->buf + in->offset, in->len, in->len);
	capture_settle(t, 5, 7, &o);
}

START_TEST(a_packet_that_gets_the_vip_on_its_way_is_shown_as_it_came)
{
	const struct capture_filter filter = filter_of(VIP, CLIENT, NULL, 80, 0);
	const struct test_frame in = test_tcp(&FROM_VM, TCP_ACK, "secret", 6);
	const struct test_frame out = test_tcp(&FROM_VIP, TCP_ACK, "secret", 6);
	struct capture_tap *t = capture_tap_create(&filter, 54);
	ck_assert_ptr_nonnull(t);
	t->time_us = 1234567;
	pass(t, &in, &in, CAPTURE_SENT); // without the VIP
	pass(t, &in, &out, CAPTURE_SENT);
	const struct capture_record *r = capture_tap_next(t, &place);
	ck_assert_ptr_nonnull(r);
	ck_assert(r->time_us == 1234567 && r->length == in.len && r->n_bytes == 54 && r->from_port == 7);
	ck_assert_int_eq(memcmp(r + 1, in.buf + in.offset, 54), 0);
	ck_assert(r->has_left && !r->is_tunneled && r->left.src_port == be16_from(80));
	ck_assert_ptr_null(capture_tap_next(t, &place));
	capture_tap_destroy(t);
}
END_TEST

START_TEST(a_full_ring_loses_packets_and_counts_them_and_goes_on_when_it_was_read)
{
	const struct capture_filter filter = filter_of(VIP, NULL, NULL, 0, 0);
	const struct test_frame in = test_udp(&TO_VIP, NULL, 1400);
	struct capture_tap *t = capture_tap_create(&filter, CAPTURE_SNAPLEN_MAX);
	const struct capture_record *r;
	uint32_t n_all = 0;
	ck_assert_ptr_nonnull(t);
	for (uint32_t round = 0; round < 5; round++) { // over the ring's end, too
		uint32_t n = 0;
		const uint64_t n_lost = atomic_load(&t->n_lost);
		for (; atomic_load(&t->n_lost) == n_lost; n++)
			pass(t, &in, NULL, CAPTURE_DROPPED);
		ck_assert_uint_gt(n, CAPTURE_RING_BYTES / 1700);
		for (; (r = capture_tap_next(t, &place)) != NULL; n--) {
			ck_assert(r->reason == DROP_ACCESS_DENIED && r->n_bytes == in.len && !r->has_left);
			ck_assert_int_eq(memcmp(r + 1, in.buf + in.offset, in.len), 0);
			n_all++;
		}
		ck_assert_uint_eq(n, 1); // the one that was lost
		capture_tap_release(t, place);
	}
	ck_assert_uint_gt(n_all, 4 * CAPTURE_RING_BYTES / 1700);
	capture_tap_destroy(t);
}
END_TEST

SUITE_MAIN("capture", addresses_and_ports_are_found_in_tunnels_and_in_what_errors_quote,
           frames_that_are_cut_anywhere_are_read_as_far_as_they_go,
           a_packet_that_gets_the_vip_on_its_way_is_shown_as_it_came,
           a_full_ring_loses_packets_and_counts_them_and_goes_on_when_it_was_read)
