#include "common/packet/signed/fastpath.h"

#include <stdlib.h>
#include <string.h>

#include "tests/support/packet_builder.h"
#include "tests/support/suite.h"

[[gnu::nonstring]] static const uint8_t key[SIPHASH_KEY_BYTES] = "a key of sixteen";

static struct fastpath_message sample(bool is_ip6)
{
	struct fastpath_message m = {
		.kind = FASTPATH_ACCEPT,
		.protocol = IP_PROTO_TCP,
		.key_id = 0x0102,
		.from_port = be16_from(1024),
		.to_port = be16_from(80),
		.count = 0x11121314,
		.echo = 0x21222324,
		.from = pin_addr_from_ip4(test_ip4("203.0.113.20")),
		.to = pin_addr_from_ip4(test_ip4("203.0.113.10")),
		.way = pin_addr_from_ip4(test_ip4("10.1.1.11")),
	};
	if (is_ip6) {
		m.from = pin_addr_from_ip6(test_ip6("2001:db8::20"));
		m.to = pin_addr_from_ip6(test_ip6("2001:db8::10"));
		m.way = pin_addr_from_ip6(test_ip6("2001:db8:1::11"));
	}
	return m;
}

// The message as a frame, with a packet of n bytes behind it.
static struct test_frame frame_of(const struct fastpath_message *m, const void *packet, uint32_t n)
{
	struct test_frame f = { .offset = TEST_HEADROOM };
	uint8_t *end = test_data(&f) + 256;
	if (n > 0)
		memcpy(end, packet, n);
	uint32_t n_front = fastpath_write(m, key, end, n);
	bool is_ip6 = !pin_addr_is_ip4(&m->to);
	f.offset += 256 - n_front - ETH_BYTES;
	f.len = ETH_BYTES + n_front + n;
	store16(test_data(&f) + 12, be16_from(is_ip6 ? ETHER_IP6 : ETHER_IP4));
	return f;
}

static struct parsed parse(struct test_frame *f)
{
	struct parsed ip;
	ck_assert_int_eq(test_parse(test_data(f), f->len, &ip), DROP_NONE);
	return ip;
}

START_TEST(what_is_written_is_read)
{
	static const uint8_t packet[60] = "a packet";
	for (uint32_t i = 0; i < 2 * 5 * 2; i++) {
		struct fastpath_message m = sample(i % 2 == 1);
		struct fastpath_message back;
		m.kind = (enum fastpath_kind)(FASTPATH_OFFER + i / 2 % 5);
		m.protocol = i >= 10 ? IP_PROTO_UDP : IP_PROTO_TCP;
		uint32_t n = m.kind == FASTPATH_OFFER ? sizeof packet : 0;
		struct test_frame f = frame_of(&m, packet, n);
		struct parsed ip = parse(&f);
		const char *wrong = "";
		ck_assert_msg(test_checksums_ok(test_data(&f), f.len, &wrong), "wrong %s checksum", wrong);
		ck_assert(fastpath_is_message(test_data(&f), &ip));
		ck_assert(fastpath_read(test_data(&f), &ip, &back));
		ck_assert(fastpath_is_authentic(test_data(&f), &ip, key));
		ck_assert_uint_eq(back.kind, m.kind);
		ck_assert_uint_eq(back.protocol, m.protocol);
		ck_assert_uint_eq(back.key_id, m.key_id);
		ck_assert_uint_eq(back.from_port, m.from_port);
		ck_assert_uint_eq(back.to_port, m.to_port);
		ck_assert_uint_eq(back.count, m.count);
		ck_assert_uint_eq(back.echo, m.echo);
		ck_assert(pin_addr_equal(&back.from, &m.from) && pin_addr_equal(&back.to, &m.to));
		ck_assert(pin_addr_equal(&back.way, &m.way));
		ck_assert_uint_eq(fastpath_packet_bytes(&ip), n);
		ck_assert_mem_eq(test_data(&f) + fastpath_packet_off(&ip), packet, n);
	}
}
END_TEST

START_TEST(a_message_on_the_wire_never_changes) // agents of different versions talk to each other
{
	// clang-format off
	static const uint8_t want[] = {
		0, 0, 0, 80, 0, 52, 0, 0,
		'A', 'N', 'F', 'P', 1, 2, 6, 0, 1, 2, 4, 0, 0x11, 0x12, 0x13, 0x14, 0x21, 0x22, 0x23, 0x24,
		0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff, 10, 1, 1, 11
	};
	static const uint8_t signed_too[] = {
		0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff, 203, 0, 113, 20, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff, 203, 0, 113, 10,
		0, 80, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0
	};
	// clang-format on
	uint8_t tagged[sizeof signed_too + sizeof want - 8];
	struct fastpath_message m = sample(false);
	struct test_frame f = frame_of(&m, NULL, 0);
	const uint8_t *udp = test_data(&f) + ETH_BYTES + IP4_BYTES;
	ck_assert_uint_eq(f.len, ETH_BYTES + IP4_BYTES + 8 + FASTPATH_BYTES);
	ck_assert_mem_eq(udp, want, sizeof want);
	memcpy(tagged, signed_too, sizeof signed_too);
	memcpy(tagged + sizeof signed_too, want + 8, sizeof want - 8);
	ck_assert_uint_eq(__builtin_bswap64(load64(udp + sizeof want)), siphash24(key, tagged, sizeof tagged));
}
END_TEST

// Every bit of a message, of its addresses and port, and of the packet that it brings.
START_TEST(a_message_with_any_bit_changed_is_refused)
{
	static const uint8_t packet[40] = "a packet";
	for (uint32_t is_ip6 = 0; is_ip6 < 2; is_ip6++) {
		struct fastpath_message m = sample(is_ip6 == 1);
		m.kind = FASTPATH_OFFER;
		struct test_frame f = frame_of(&m, packet, sizeof packet);
		uint32_t n_taken = 0;
		uint32_t addrs = ETH_BYTES + (is_ip6 == 1 ? 8u : 12u);
		for (uint32_t bit = 8 * addrs; bit < 8 * f.len; bit++) {
			struct fastpath_message back;
			struct test_frame changed = f;
			struct parsed ip;
			test_data(&changed)[bit / 8] ^= (uint8_t)(1 << bit % 8);
			if (test_parse(test_data(&changed), changed.len, &ip) != DROP_NONE)
				continue;
			n_taken += fastpath_is_message(test_data(&changed), &ip) &&
			           fastpath_read(test_data(&changed), &ip, &back) &&
			           fastpath_is_authentic(test_data(&changed), &ip, key);
		}
		ck_assert_uint_eq(n_taken, 16); // the UDP checksum, which says nothing that the tag does not
	}
}
END_TEST

START_TEST(a_datagram_with_a_port_or_without_the_magic_is_no_message)
{
	struct test_tuple t = { .src = "203.0.113.20", .dst = "203.0.113.10", .src_port = 0, .dst_port = 80 };
	struct test_frame f = test_udp(&t, "ANFP", 4);
	struct parsed ip = parse(&f);
	struct fastpath_message m;
	ck_assert(fastpath_is_message(test_data(&f), &ip));
	ck_assert(!fastpath_read(test_data(&f), &ip, &m)); // cut short
	f = test_udp(&t, "ANF", 3);
	ip = parse(&f);
	ck_assert(!fastpath_is_message(test_data(&f), &ip));
	f = test_udp(&t, "ANFQ", 4);
	ip = parse(&f);
	ck_assert(!fastpath_is_message(test_data(&f), &ip));
	t.src_port = 7403;
	f = test_udp(&t, "ANFP", 4);
	ip = parse(&f);
	ck_assert(!fastpath_is_message(test_data(&f), &ip));
}
END_TEST

SUITE_MAIN("fastpath", what_is_written_is_read, a_message_on_the_wire_never_changes,
           a_message_with_any_bit_changed_is_refused, a_datagram_with_a_port_or_without_the_magic_is_no_message)
