// What muxes and agents say to each other, byte by byte with its signature, whatever their versions (tests/support/contract.h): pins,
// messages of Fastpath, and the header around a packet on its way to a DIP.
#include "tests/support/contract.h"

#include <stdio.h>
#include <string.h>

#include "common/packet/encap.h"
#include "common/packet/signed/fastpath.h"
#include "common/packet/signed/pin.h"
#include "tests/support/packet_builder.h"
#include "tests/support/suite.h"

[[gnu::nonstring]] static const uint8_t key[SIPHASH_KEY_BYTES] = "a key of sixteen";

static struct pin_addr addr(const char *ip4, const char *ip6, bool is_ip6)
{
	return is_ip6 ? pin_addr_from_ip6(test_ip6(ip6)) : pin_addr_from_ip4(test_ip4(ip4));
}

static struct pin pin_number(uint32_t i, bool is_ip6)
{
	static const uint8_t protocols[] = { IP_PROTO_TCP, IP_PROTO_UDP, 47 };
	struct pin p = { .remote = addr("198.51.100.7", "2001:db8:9::7", is_ip6),
		             .vip = addr("203.0.113.10", "2001:db8::10", is_ip6),
		             .dip = addr("10.1.1.11", "2001:db8:1::11", is_ip6),
		             .remote_port = be16_from((uint16_t)(40000 + i)),
		             .vip_port = be16_from(80),
		             .protocol = protocols[i % 3] };
	if (p.protocol == 47)
		p.remote_port = p.vip_port = 0;
	return p;
}

START_TEST(messages_of_pins)
{
	static const struct {
		uint32_t n;
		bool is_ip6;
		uint64_t tag;
		uint64_t digest; // of all that is in the datagram
	} rows[] = {
		{ 1, false, 0x15bcd05b7ce7c842ull, 0xf544248c3ba1c52aull },
		{ 1, true, 0x19a17888938731d5ull, 0xd4864013757e567bull },
		{ 3, false, 0x7b578687aab54843ull, 0x04c1e422ec175f53ull },
		{ PINS_MAX, true, 0x81b9170454c850c6ull, 0x826f5ae33c3f17b7ull },
	};
	ck_assert_uint_eq(PIN_PORT, 7402);
	ck_assert_uint_eq(PINS_MAX, 20);
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		struct pin_message m = { .key_id = 0x2122,
			                     .cluster_id = 0x0102030405060708ull,
			                     .stamp_us = 0x1112131415161718ull,
			                     .sender = addr("10.0.0.21", "2001:db8:f::21", rows[i].is_ip6),
			                     .n_pins = rows[i].n };
		uint8_t data[PIN_MESSAGE_BYTES_MAX];
		char what[32];
		for (uint32_t k = 0; k < rows[i].n; k++)
			m.pins[k] = pin_number(k, rows[i].is_ip6);
		const uint32_t n_bytes = pin_message_encode(&m, key, data);
		snprintf(what, sizeof what, "message %zu", i);
		ck_assert_answer(what, load64(data + n_bytes - PIN_TAG_BYTES), rows[i].tag);
		ck_assert_answer(what, contract_digest(data, n_bytes), rows[i].digest);
	}
}
END_TEST

START_TEST(messages_of_fastpath)
{
	static const struct {
		enum fastpath_kind kind;
		bool is_ip6;
		uint32_t packet_bytes;
		uint64_t tag;
		uint64_t digest; // from the IP header on
	} rows[] = {
		{ FASTPATH_OFFER, false, 0, 0x814e69bfce60a070ull, 0x73f24f37930e9426ull },
		{ FASTPATH_OFFER, false, 52, 0x8cd92270f496b0f2ull, 0x6bda10bdb1583376ull },
		{ FASTPATH_OFFER, true, 0, 0xafd04a6495ccc4a2ull, 0x91bf9b6ff771f88eull },
		{ FASTPATH_OFFER, true, 72, 0x8af4322ed3ac6dd3ull, 0x8038b9d119a42640ull },
		{ FASTPATH_ACCEPT, false, 0, 0xe0463dee4ddd1b90ull, 0x428a23e202945e98ull },
		{ FASTPATH_ACCEPT, true, 0, 0x550896023c58366dull, 0x2ec858c76547bfe5ull },
		{ FASTPATH_CONFIRM, false, 0, 0x5c21f6997d3692e8ull, 0x6d636b0428ff3cf9ull },
		{ FASTPATH_CONFIRM, true, 0, 0x6c455e7e482f0c49ull, 0xefa5b539ebbd7ab4ull },
		{ FASTPATH_ASK, false, 0, 0xb6a280e814093faaull, 0xefa2c58ef6c0916cull },
		{ FASTPATH_ASK, true, 0, 0x6c6b720ea774a6b1ull, 0x7d9e68a2a0ba4243ull },
		{ FASTPATH_REFUSE, false, 0, 0x91de80bf2d83afddull, 0x82385a31b5015c94ull },
		{ FASTPATH_REFUSE, true, 0, 0xd2bb3b7c5d813bf3ull, 0xcea58d723f05a65bull },
	};
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		const bool is_ip6 = rows[i].is_ip6;
		const struct fastpath_message m = { .kind = rows[i].kind,
			                                .protocol = i % 4 < 2 ? IP_PROTO_TCP : IP_PROTO_UDP,
			                                .key_id = 0x2122,
			                                .from_port = be16_from(1024),
			                                .to_port = be16_from(80),
			                                .from = addr("203.0.113.20", "2001:db8::20", is_ip6),
			                                .to = addr("203.0.113.10", "2001:db8::10", is_ip6),
			                                .count = 0x31323334,
			                                .echo = 0x41424344,
			                                .way = addr("10.1.1.11", "2001:db8:1::11", is_ip6) };
		uint8_t data[FASTPATH_HEADERS_MAX + 128];
		uint8_t *packet = data + FASTPATH_HEADERS_MAX;
		char what[32];
		memset(packet, 0x5a, rows[i].packet_bytes);
		const uint32_t n_front = fastpath_write(&m, key, packet, rows[i].packet_bytes);
		snprintf(what, sizeof what, "message %zu", i);
		ck_assert_answer(what, load64(packet - 8), rows[i].tag);
		ck_assert_answer(what, contract_digest(packet - n_front, n_front + rows[i].packet_bytes), rows[i].digest);
	}
}
END_TEST

// Around a packet of 100 bytes: from a mux (mark 0), and from an agent that sends it on, with DSCP EF and ECT(0).
START_TEST(headers_around_packets)
{
	// clang-format off
	static const uint8_t want4[2][IP4_BYTES] = {
		{ 0x45, 0, 0, 120, 0, 0, 0x40, 0, 64, 4, 0x25, 0x58, 10, 0, 0, 31, 10, 1, 1, 11 },
		{ 0x45, 0xba, 0, 120, 0x81, 0x0a, 0x40, 0, 64, 4, 0xa3, 0x93, 10, 0, 0, 31, 10, 1, 1, 11 },
	};
	static const uint8_t want4_around_ip6[IP4_BYTES] = {
		0x45, 0xba, 0, 120, 0x81, 0x0a, 0x40, 0, 64, 41, 0xa3, 0x6e, 10, 0, 0, 31, 10, 1, 1, 11
	};
	static const uint8_t want6[2][8] = { { 0x60, 0, 0, 0, 0, 100, 4, 64 }, { 0x6b, 0xa0, 0x81, 0x0a, 0, 100, 41, 64 } };
	// clang-format on
	uint8_t outer[IP6_BYTES];
	struct encap_template t;
	encap_template_init(&t, test_ip4("10.0.0.31"), test_ip4("10.1.1.11"));
	for (uint32_t i = 0; i < 2; i++) {
		const uint8_t tos = i == 0 ? 0 : 0xba;
		encap_write_ip4(outer, &t, ip4_begin(tos, 100), i == 0 ? 0 : 0x810a);
		ck_assert_mem_eq(outer, want4[i], IP4_BYTES);
		encap_write_ip6(outer, test_ip6("2001:db8:f::31"), test_ip6("2001:db8:1::11"), 100, i == 1,
		                ip6_begin(tos, i == 0 ? 0 : 0x810a));
		ck_assert_mem_eq(outer, want6[i], 8);
		ck_assert_mem_eq(outer + 8, test_ip6("2001:db8:f::31"), 16);
		ck_assert_mem_eq(outer + 24, test_ip6("2001:db8:1::11"), 16);
	}
	encap_write_ip4_around_ip6(outer, &t, ip4_begin(0xba, 100), 0x810a);
	ck_assert_mem_eq(outer, want4_around_ip6, IP4_BYTES);
}
END_TEST

SUITE_MAIN("packet contract", messages_of_pins, messages_of_fastpath, headers_around_packets)
