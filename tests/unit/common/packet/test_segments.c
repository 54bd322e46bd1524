#include "common/packet/segments.h"

#include <string.h>

#include "common/packet/checksum.h"
#include "common/packet/encap.h"
#include "tests/support/packet_builder.h"
#include "tests/support/suite.h"

enum { N_PACKETS_MAX = 16 };

static const struct test_tuple TUPLE4 = { .src = "10.0.0.2", .dst = "198.51.100.7", .src_port = 80, .dst_port = 40000 };
static const struct test_tuple TUPLE6 = {
	.src = "2001:db8::2", .dst = "2001:db8:1::7", .src_port = 80, .dst_port = 40000
};

// Cuts a frame, handing over its payload n bytes at a time. Returns how many packets there are.
static uint32_t cut(const struct test_frame *f, uint16_t segment_bytes, uint32_t step, struct test_frame *packets)
{
	struct segments s;
	const uint8_t *frame = f->buf + f->offset;
	uint32_t n = 0;
	ck_assert(segments_begin(&s, frame, f->len, f->len, segment_bytes));
	for (uint32_t off = s.headers_bytes; s.n_left > 0; n++) {
		uint32_t n_missing;
		ck_assert_uint_lt(n, N_PACKETS_MAX);
		packets[n] = (struct test_frame){ .offset = TEST_HEADROOM };
		while ((n_missing = segments_missing(&s)) > 0) {
			n_missing = n_missing < step ? n_missing : step;
			segments_copy(&s, test_data(&packets[n]), frame + off, n_missing);
			off += n_missing;
		}
		packets[n].len = segments_end(&s, test_data(&packets[n]));
	}
	return n;
}

static void spoil_tcp_checksum(struct test_frame *f, uint32_t l4_off)
{
	test_data(f)[l4_off + 16] ^= 0x5a; // nobody may read it
}

START_TEST(a_frame_becomes_the_packets_that_these_bytes_are)
{
	// clang-format off
	static const uint8_t frame[] = {
		2, 0, 0, 0, 0, 2, 2, 0, 0, 0, 0, 1, 8, 0,
		0x45, 0x02, 0, 45, 0x12, 0xff, 0x40, 0, 64, 6, 0x13, 0xc8, 10, 0, 0, 1, 10, 0, 0, 2,
		0, 80, 0x9c, 0x40, 0xff, 0xff, 0xff, 0xfe, 0, 0, 0, 9, 0x50, 0xd9, 1, 0, 0xab, 0xcd, 0, 0, // CWR ECE ACK PSH FIN
		'a', 'b', 'c', 'd', 'e',
	};
	static const uint8_t first[] = {
		2, 0, 0, 0, 0, 2, 2, 0, 0, 0, 0, 1, 8, 0,
		0x45, 0x02, 0, 43, 0x12, 0xff, 0x40, 0, 64, 6, 0x13, 0xca, 10, 0, 0, 1, 10, 0, 0, 2,
		0, 80, 0x9c, 0x40, 0xff, 0xff, 0xff, 0xfe, 0, 0, 0, 9, 0x50, 0xd0, 1, 0, 0x39, 0x14, 0, 0, // CWR ECE ACK
		'a', 'b', 'c',
	};
	static const uint8_t second[] = {
		2, 0, 0, 0, 0, 2, 2, 0, 0, 0, 0, 1, 8, 0,
		0x45, 0x02, 0, 42, 0x13, 0x00, 0x40, 0, 64, 6, 0x13, 0xca, 10, 0, 0, 1, 10, 0, 0, 2,
		0, 80, 0x9c, 0x40, 0, 0, 0, 1, 0, 0, 0, 9, 0x50, 0x59, 1, 0, 0x99, 0x87, 0, 0, // ECE ACK PSH FIN
		'd', 'e',
	};
	// clang-format on
	struct test_frame whole = { .offset = TEST_HEADROOM, .len = sizeof frame };
	struct test_frame packets[N_PACKETS_MAX];
	memcpy(test_data(&whole), frame, sizeof frame);
	ck_assert_uint_eq(cut(&whole, 3, 3, packets), 2);
	ck_assert_uint_eq(packets[0].len, sizeof first);
	ck_assert_mem_eq(test_data(&packets[0]), first, sizeof first);
	ck_assert_uint_eq(packets[1].len, sizeof second);
	ck_assert_mem_eq(test_data(&packets[1]), second, sizeof second);
}
END_TEST

START_TEST(packets_of_a_tunnel_have_an_outer_header_each_with_the_same_mark)
{
	static const struct test_tuple outer[] = { { .src = "192.0.2.1", .dst = "192.0.2.2" },
		                                       { .src = "2001:db8:9::1", .dst = "2001:db8:9::2" } };
	for (uint32_t i = 0; i < 4; i++) {
		struct test_frame packets[N_PACKETS_MAX];
		struct test_frame inner = test_tcp(i % 2 == 0 ? &TUPLE4 : &TUPLE6, TCP_ACK | TCP_PSH, NULL, 1000);
		struct test_frame f = test_ipip(&outer[i / 2], &inner);
		encap_set_mark(test_data(&f) + ETH_BYTES, 7);
		const uint32_t outer_bytes = i / 2 == 0 ? IP4_BYTES : IP6_BYTES;
		const uint32_t headers_bytes = ETH_BYTES + outer_bytes + (i % 2 == 0 ? IP4_TCP_BYTES : IP6_TCP_BYTES);
		spoil_tcp_checksum(&f, headers_bytes - 20);
		ck_assert_uint_eq(cut(&f, 300, 300, packets), 4);
		for (uint32_t k = 0; k < 4; k++) {
			const char *wrong = "";
			const uint8_t *frame = test_data(&packets[k]);
			struct parsed p;
			ck_assert_uint_eq(packets[k].len, headers_bytes + (k < 3 ? 300 : 100));
			ck_assert_msg(test_checksums_ok(frame, packets[k].len, &wrong), "case %u packet %u: %s", i, k, wrong);
			ck_assert_int_eq(test_parse(frame, packets[k].len, &p), DROP_NONE);
			ck_assert_uint_eq(p.l3_bytes, packets[k].len - ETH_BYTES);
			ck_assert_uint_eq(be16_to(load16(frame + ETH_BYTES + (i / 2 == 0 ? 4 : 2))), 7);
		}
	}
}
END_TEST

START_TEST(a_wrong_checksum_of_an_ip_header_stays_wrong)
{
	struct test_frame packets[N_PACKETS_MAX];
	struct test_frame f = test_tcp(&TUPLE4, TCP_ACK, NULL, 1000);
	test_data(&f)[ETH_BYTES + 8]--; // time to live
	ck_assert_uint_eq(cut(&f, 600, 600, packets), 2);
	for (uint32_t i = 0; i < 2; i++)
		ck_assert_uint_ne(checksum_compute(test_data(&packets[i]) + ETH_BYTES, IP4_BYTES), 0);
}
END_TEST

static bool can_begin(struct test_frame *f, uint32_t headers_bytes, uint16_t segment_bytes)
{
	struct segments s;
	return segments_begin(&s, test_data(f), headers_bytes, f->len, segment_bytes);
}

START_TEST(what_is_no_tcp_with_all_its_headers_is_refused)
{
	struct test_frame f = test_tcp(&TUPLE4, TCP_ACK, NULL, 1000);
	ck_assert(can_begin(&f, 54, 100));
	ck_assert(!can_begin(&f, 53, 100));
	ck_assert(!can_begin(&f, 20, 100));
	ck_assert(!can_begin(&f, 54, 0));
	f.len--;
	ck_assert(!can_begin(&f, 54, 100));
	f = test_tcp(&TUPLE4, TCP_ACK, NULL, SEGMENTS_MAX / 2);
	ck_assert(can_begin(&f, f.len, 1));
	f = test_tcp(&TUPLE4, TCP_SYN, NULL, 1000);
	ck_assert(!can_begin(&f, f.len, 100));
	f = test_tcp(&TUPLE4, TCP_RST | TCP_ACK, NULL, 1000);
	ck_assert(!can_begin(&f, f.len, 100));
	f = test_udp(&TUPLE6, NULL, 1000);
	ck_assert(!can_begin(&f, f.len, 100));
	f = test_tcp(&TUPLE4, TCP_ACK, NULL, 1000);
	test_set_fragment(&f, 0, true);
	ck_assert(!can_begin(&f, f.len, 100));
	f = test_tcp(&TUPLE6, TCP_ACK, NULL, 1000);
	test_set_fragment(&f, 0, true);
	ck_assert(!can_begin(&f, f.len, 100));
	f = test_arp(1, &TEST_MAC_A, "10.0.0.1", &TEST_MAC_B, "10.0.0.2", &TEST_MAC_B);
	ck_assert(!can_begin(&f, f.len, 100));
}
END_TEST

// ---- merging

// The second of two segments of 100 bytes each, the first of which has sequence number 1 and identification 1.
static struct test_frame next_of(const struct test_tuple *t, uint8_t flags, uint32_t n)
{
	static const uint8_t timestamps[12] = { 1, 1, 8, 10, 0, 0, 0, 1, 0, 0, 0, 1 };
	struct test_frame f = test_tcp_options(t, flags, timestamps, sizeof timestamps, NULL, n);
	const uint32_t l4_off = ETH_BYTES + (test_is_ip6(&f) ? IP6_BYTES : IP4_BYTES);
	struct tcp_header *tcp = (struct tcp_header *)(test_data(&f) + l4_off);
	tcp->seq = be32_from(be32_to(tcp->seq) + 100);
	if (!test_is_ip6(&f)) {
		struct ip4_header *ip = (struct ip4_header *)(test_data(&f) + ETH_BYTES);
		ip->id = be16_from((uint16_t)(be16_to(ip->id) + 1));
	}
	test_fix_checksums(&f);
	return f;
}

static enum merge_verdict merge(struct test_frame *first, struct test_frame *second)
{
	struct merged m;
	struct segment a = segment_read(test_data(first), first->len);
	struct segment b = segment_read(test_data(second), second->len);
	ck_assert_int_eq(a.kind, SEGMENT_PLAIN);
	merged_begin(&m, &a);
	return merged_take(&m, &b);
}

static struct test_frame first_of(const struct test_tuple *t)
{
	static const uint8_t timestamps[12] = { 1, 1, 8, 10, 0, 0, 0, 1, 0, 0, 0, 1 };
	return test_tcp_options(t, TCP_ACK, timestamps, sizeof timestamps, NULL, 100);
}

START_TEST(segments_that_differ_in_more_than_cutting_makes_them_are_not_merged)
{
	// What is changed in the second one, at an offset from the IP header, and the verdict then.
	static const struct {
		const char *what;
		uint32_t off4, off6; // 0: not of this family
		uint8_t change;
		enum merge_verdict verdict;
	} cases[] = {
		{ "nothing", 1, 1, 0, MERGE_TAKEN },
		{ "ECN", 1, 1, 0x30, MERGE_REFUSED },
		{ "identification", 5, 0, 1, MERGE_REFUSED },
		{ "time to live", 8, 7, 1, MERGE_REFUSED },
		{ "DF", 6, 0, 0x40, MERGE_REFUSED },
		{ "source address", 15, 23, 1, MERGE_OTHER_FLOW },
		{ "destination address", 19, 39, 1, MERGE_OTHER_FLOW },
		{ "source port", 21, 41, 1, MERGE_OTHER_FLOW },
		{ "destination port", 23, 43, 1, MERGE_OTHER_FLOW },
		{ "sequence number", 27, 47, 1, MERGE_REFUSED },
		{ "acknowledgement", 31, 51, 1, MERGE_REFUSED },
		{ "ECE", 33, 53, TCP_ECE, MERGE_REFUSED },
		{ "CWR", 33, 53, TCP_CWR, MERGE_REFUSED },
		{ "RST", 33, 53, TCP_RST, MERGE_REFUSED },
		{ "SYN", 33, 53, TCP_SYN, MERGE_REFUSED },
		{ "URG", 33, 53, TCP_URG, MERGE_REFUSED },
		{ "PSH", 33, 53, TCP_PSH, MERGE_TAKEN },
		{ "FIN", 33, 53, TCP_FIN, MERGE_TAKEN },
		{ "window", 35, 55, 1, MERGE_REFUSED },
		{ "time stamp", 47, 67, 1, MERGE_REFUSED },
	};
	for (uint32_t i = 0; i < 2 * sizeof cases / sizeof *cases; i++) {
		const bool is_ip6 = i % 2 != 0;
		const uint32_t off = is_ip6 ? cases[i / 2].off6 : cases[i / 2].off4;
		const struct test_tuple *t = is_ip6 ? &TUPLE6 : &TUPLE4;
		struct test_frame first = first_of(t);
		struct test_frame second = next_of(t, TCP_ACK, 100);
		if (off == 0)
			continue;
		test_data(&second)[ETH_BYTES + off] ^= cases[i / 2].change;
		test_fix_checksums(&second);
		enum merge_verdict verdict = merge(&first, &second);
		ck_assert_msg(verdict == cases[i / 2].verdict, "%s, IPv%d: %d", cases[i / 2].what, is_ip6 ? 6 : 4, verdict);
	}
}
END_TEST

START_TEST(a_damaged_segment_is_not_merged)
{
	for (uint32_t i = 0; i < 4; i++) {
		const struct test_tuple *t = i % 2 == 0 ? &TUPLE4 : &TUPLE6;
		struct test_frame first = first_of(t);
		struct test_frame second = next_of(t, TCP_ACK, 100);
		struct test_frame *damaged = i / 2 == 0 ? &first : &second;
		test_data(damaged)[damaged->len - 1] ^= 1;
		ck_assert_int_eq(merge(&first, &second), MERGE_REFUSED);
	}
	struct test_frame first = first_of(&TUPLE4);
	struct test_frame second = next_of(&TUPLE4, TCP_ACK, 100);
	test_data(&second)[ETH_BYTES + 10] ^= 1; // the checksum of the IP header
	ck_assert_int_eq(merge(&first, &second), MERGE_REFUSED);
}
END_TEST

START_TEST(nothing_follows_a_shorter_segment_or_psh)
{
	for (uint32_t i = 0; i < 3; i++) {
		struct merged m;
		struct test_frame first = first_of(&TUPLE4);
		struct test_frame second = next_of(&TUPLE4, i == 1 ? TCP_ACK | TCP_PSH : TCP_ACK, i == 2 ? 99 : 100);
		struct test_frame third = next_of(&TUPLE4, TCP_ACK, i == 2 ? 99 : 100);
		struct segment a = segment_read(test_data(&first), first.len);
		struct segment b = segment_read(test_data(&second), second.len);
		struct ip4_header *ip = (struct ip4_header *)(test_data(&third) + ETH_BYTES);
		struct tcp_header *tcp = (struct tcp_header *)(ip + 1);
		ip->id = be16_from((uint16_t)(be16_to(ip->id) + 1));
		tcp->seq = be32_from(be32_to(tcp->seq) + b.payload_bytes);
		test_fix_checksums(&third);
		struct segment c = segment_read(test_data(&third), third.len);
		merged_begin(&m, &a);
		ck_assert_int_eq(merged_take(&m, &b), MERGE_TAKEN);
		ck_assert_int_eq(merged_take(&m, &c), i == 0 ? MERGE_TAKEN : MERGE_REFUSED);
		merged_end(&m);
		ck_assert_uint_eq(be16_to(((struct ip4_header *)(test_data(&first) + ETH_BYTES))->total_length),
		                  IP4_TCP_BYTES + 12u +
		                      (i == 0   ? 300
		                       : i == 1 ? 200
		                                : 199));
		ck_assert_uint_eq(checksum_compute(test_data(&first) + ETH_BYTES, IP4_BYTES), 0);
		ck_assert_int_eq((test_data(&first)[ETH_BYTES + 33] & TCP_PSH) != 0, i == 1);
	}
}
END_TEST

START_TEST(a_frame_is_read_as_what_merging_may_do_with_it)
{
	struct test_frame f = test_udp(&TUPLE4, NULL, 100);
	ck_assert_int_eq(segment_read(test_data(&f), f.len).kind, SEGMENT_NONE);
	f = test_udp(&TUPLE6, NULL, 100);
	ck_assert_int_eq(segment_read(test_data(&f), f.len).kind, SEGMENT_NONE);
	f = test_arp(1, &TEST_MAC_A, "10.0.0.1", &TEST_MAC_B, "10.0.0.2", &TEST_MAC_B);
	ck_assert_int_eq(segment_read(test_data(&f), f.len).kind, SEGMENT_NONE);
	f = test_tcp(&TUPLE4, TCP_ACK, NULL, 0);
	ck_assert_int_eq(segment_read(test_data(&f), f.len).kind, SEGMENT_ALONE);
	f = test_tcp(&TUPLE4, TCP_ACK, NULL, 3);
	f.len += 3; // padding
	ck_assert_int_eq(segment_read(test_data(&f), f.len).kind, SEGMENT_ALONE);
	f = test_tcp(&TUPLE4, TCP_ACK, NULL, 100);
	test_set_fragment(&f, 0, true);
	ck_assert_int_eq(segment_read(test_data(&f), f.len).kind, SEGMENT_UNREADABLE);
	struct test_tuple with_options = TUPLE6;
	with_options.ip_options_bytes = 8;
	f = test_tcp(&with_options, TCP_ACK, NULL, 100);
	ck_assert_int_eq(segment_read(test_data(&f), f.len).kind, SEGMENT_UNREADABLE);
	for (uint32_t len = 0; len < ETH_BYTES + IP6_BYTES; len++)
		ck_assert_int_ne(segment_read(test_data(&f), len).kind, SEGMENT_PLAIN);
}
END_TEST

SUITE_MAIN("segments", a_frame_becomes_the_packets_that_these_bytes_are,
           packets_of_a_tunnel_have_an_outer_header_each_with_the_same_mark,
           a_wrong_checksum_of_an_ip_header_stays_wrong, what_is_no_tcp_with_all_its_headers_is_refused,
           segments_that_differ_in_more_than_cutting_makes_them_are_not_merged, a_damaged_segment_is_not_merged,
           nothing_follows_a_shorter_segment_or_psh, a_frame_is_read_as_what_merging_may_do_with_it)
