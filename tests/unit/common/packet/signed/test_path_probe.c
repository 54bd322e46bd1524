#include "common/packet/signed/path_probe.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/text.h"
#include "common/packet/encap.h"
#include "tests/support/packet_builder.h"
#include "tests/support/suite.h"

[[gnu::nonstring]] static const uint8_t key[SIPHASH_KEY_BYTES] = "a key of sixteen";
static const uint64_t cluster_id = 0x1122334455667788ull;

static struct pin_addr addr6(uint8_t last)
{
	return (struct pin_addr){ { 0x20, 0x01, 0x0d, 0xb8, [15] = last } };
}

static struct path_probe example(bool is_ip6)
{
	return (struct path_probe){
		.kind = PATH_ANSWER,
		.key_id = 7,
		.cluster_id = cluster_id,
		.stamp_us = 1753000000000000ull,
		.sender = is_ip6 ? addr6(1) : pin_addr_from_ip4(test_ip4("10.0.0.21")),
		.next = is_ip6 ? addr6(2) : pin_addr_from_ip4(test_ip4("10.1.1.11")),
		.cookie = 0x01020304,
		.load = 0x05060708,
	};
}

// As a frame of its own; returns its bytes.
static uint32_t write_frame(const struct path_probe *p, uint32_t n_bytes, uint8_t *frame)
{
	static const struct mac mac = { { 2, 0, 0, 0, 0, 1 } };
	const bool is_ip6 = !pin_addr_is_ip4(&p->sender);
	const struct pin_addr dst = is_ip6 ? addr6(9) : pin_addr_from_ip4(test_ip4("10.0.0.31"));
	memset(frame, 0xff, ETH_BYTES + n_bytes); // what an earlier packet has left in the buffer
	if (is_ip6)
		eth_write_ip6(frame, &mac, &mac);
	else
		eth_write_ip4(frame, &mac, &mac);
	path_probe_write(p, key, &dst, n_bytes, frame + ETH_BYTES);
	return ETH_BYTES + n_bytes;
}

static bool parse(const uint8_t *frame, uint32_t n, struct parsed *ip)
{
	const bool is_ip6 = frame_ether_type(frame) == be16_from(ETHER_IP6);
	return (is_ip6 ? parse_ip6(frame, n, ETH_BYTES, ip) : parse_ip4(frame, n, ETH_BYTES, ip)) == DROP_NONE;
}

START_TEST(what_is_written_is_read_in_both_families_and_sizes)
{
	for (int i = 0; i < 4; i++) {
		const bool is_ip6 = i % 2 == 1;
		const uint32_t n_bytes = i < 2 ? path_probe_packet_bytes(is_ip6) : PATH_PACKET_BYTES_MAX;
		const struct path_probe p = example(is_ip6);
		struct path_probe back;
		struct parsed ip;
		const char *what = "";
		uint8_t frame[ETH_BYTES + PATH_PACKET_BYTES_MAX];
		uint32_t n = write_frame(&p, n_bytes, frame);
		ck_assert(parse(frame, n, &ip) && ip.l3_bytes == n_bytes && path_probe_has_port(&ip));
		ck_assert_msg(test_checksums_ok(frame, n, &what), "%s", what);
		ck_assert(path_probe_read(frame, &ip, cluster_id, &back));
		ck_assert(path_probe_is_authentic(frame, &ip, key));
		ck_assert(back.kind == p.kind && back.key_id == p.key_id && back.cluster_id == p.cluster_id &&
		          back.stamp_us == p.stamp_us && back.cookie == p.cookie && back.load == p.load);
		ck_assert(pin_addr_equal(&back.sender, &p.sender) && pin_addr_equal(&back.next, &p.next));
		for (uint32_t at = ETH_BYTES + path_probe_packet_bytes(is_ip6); at < n; at++)
			ck_assert_uint_eq(frame[at], 0); // nothing of the earlier packet leaves
	}
}
END_TEST

START_TEST(a_message_has_known_bytes)
{
	static const char known[] = "414e5050010200071122334455667788" // magic, version, kind, key id; cluster
								"00063a581e4a900000000000000000000000ffff0a000015" // stamp; sender
								"00000000000000000000ffff0a01010b0102030405060708";
	uint8_t frame[ETH_BYTES + PATH_PACKET_BYTES_MAX];
	char hex[2 * PATH_MESSAGE_BYTES + 1];
	const struct path_probe p = example(false);
	(void)write_frame(&p, path_probe_packet_bytes(false), frame);
	for (uint32_t i = 0; i < PATH_MESSAGE_BYTES - PIN_TAG_BYTES; i++)
		(void)text_format(hex + 2 * i, 3, "%02x", frame[ETH_BYTES + IP4_BYTES + sizeof(struct udp_header) + i]);
	ck_assert_str_eq(hex, known);
}
END_TEST

START_TEST(a_message_that_was_changed_is_refused)
{
	for (int is_ip6 = 0; is_ip6 < 2; is_ip6++) {
		const struct path_probe p = example(is_ip6);
		uint8_t frame[ETH_BYTES + PATH_PACKET_BYTES_MAX];
		const uint32_t n = write_frame(&p, path_probe_packet_bytes(is_ip6), frame);
		const uint32_t src = ETH_BYTES + (is_ip6 ? 8 : 12);
		for (uint32_t at = src; at < n; at++) {
			struct path_probe back;
			struct parsed ip;
			const uint32_t n_addr = is_ip6 ? 16 : 4;
			const bool is_signed = at < src + n_addr || at >= n - PATH_MESSAGE_BYTES;
			frame[at] ^= 1;
			if (is_signed && parse(frame, n, &ip) && path_probe_read(frame, &ip, cluster_id, &back))
				ck_assert_msg(!path_probe_is_authentic(frame, &ip, key), "byte %u", at);
			frame[at] ^= 1;
		}
	}
}
END_TEST

START_TEST(what_is_none_is_not_read)
{
	const struct path_probe p = example(false);
	struct path_probe back;
	struct parsed ip;
	uint8_t frame[ETH_BYTES + PATH_PACKET_BYTES_MAX];
	const uint32_t n = write_frame(&p, path_probe_packet_bytes(false), frame);
	ck_assert(parse(frame, n, &ip));
	ck_assert(!path_probe_read(frame, &ip, cluster_id + 1, &back));
	for (uint32_t n_less = 1; n_less <= PATH_MESSAGE_BYTES; n_less++) { // shorter, and honest about it
		struct parsed shorter = ip;
		struct udp_header *udp = (struct udp_header *)(frame + ip.l4_off);
		shorter.l3_bytes = (uint16_t)(ip.l3_bytes - n_less);
		udp->length = be16_from((uint16_t)(sizeof *udp + PATH_MESSAGE_BYTES - n_less));
		ck_assert(!path_probe_read(frame, &shorter, cluster_id, &back));
	}
}
END_TEST

SUITE_MAIN("path_probe", what_is_written_is_read_in_both_families_and_sizes, a_message_has_known_bytes,
           a_message_that_was_changed_is_refused, what_is_none_is_not_read)
