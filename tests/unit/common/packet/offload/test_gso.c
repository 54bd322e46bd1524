// The packets that are cut from a frame equal, byte by byte, those that the packet builder makes one at a time.
#include <string.h>

#include "common/packet/checksum.h"
#include "common/packet/offload/gso.h"
#include "tests/support/packet_builder.h"
#include "tests/support/suite.h"

enum { GRE = 47, SEGMENT = 401, PAYLOAD = 3 * SEGMENT + 7, FLAGS = TCP_ACK | TCP_CWR | TCP_PSH | TCP_FIN };

struct tunnel {
	const char *what;
	uint8_t protocol;
	uint8_t first_byte;
	uint16_t n_bytes; // behind UDP or the outer IP header, up to the inner one
	bool has_checksum;
};

static const struct tunnel tunnels[] = {
	{ "VXLAN", IP_PROTO_UDP, 0x08, 8 + ETH_BYTES, true },
	{ "VXLAN without checksum", IP_PROTO_UDP, 0x08, 8 + ETH_BYTES, false },
	{ "VXLAN with a VLAN", IP_PROTO_UDP, 0x08, 8 + ETH_BYTES + 4, true },
	{ "Geneve with all options", IP_PROTO_UDP, 0x3f, 8 + 252 + ETH_BYTES, true },
	{ "IP in UDP", IP_PROTO_UDP, 0, 0, true },
	{ "GRE", GRE, 0, 4, false },
	{ "Ethernet in GRE with key and checksum", GRE, 0xa0, 12 + ETH_BYTES, true },
	{ "IP in IP", IP_PROTO_IPIP, 0, 0, false },
};

static const struct test_tuple tuples[] = {
	{ .src = "10.1.1.11", .dst = "10.1.1.12", .src_port = 40000, .dst_port = 4789 },
	{ .src = "10.1.1.13", .dst = "10.1.1.14", .src_port = 40001, .dst_port = 80, .ip_options_bytes = 8 },
	{ .src = "fd00::11", .dst = "fd00::12", .src_port = 40002, .dst_port = 6081 },
	{ .src = "fd00::13", .dst = "fd00::14", .src_port = 40003, .dst_port = 443, .ip_options_bytes = 8 },
};

struct shape {
	const struct tunnel *tunnel;
	const struct test_tuple *outer;
	const struct test_tuple *inner;
	uint8_t protocol;
};

static void set_id(struct test_frame *f, uint32_t idx)
{
	struct ip4_header *ip = (struct ip4_header *)(test_data(f) + ETH_BYTES);
	if (test_is_ip6(f))
		return;
	ip->id = be16_from((uint16_t)(0xfffe + idx));
	ip->checksum = 0;
	ip->checksum = checksum_compute(ip, (ip->version_ihl & 15) * 4u);
}

static struct test_frame build(const struct shape *s, uint32_t idx, uint32_t n, uint8_t flags)
{
	const struct tunnel *t = s->tunnel;
	uint8_t bytes[TEST_FRAME_BYTES];
	for (uint32_t i = 0; i < n; i++)
		bytes[i] = (uint8_t)((idx * SEGMENT + i) * 7);
	struct test_frame f =
		s->protocol == IP_PROTO_TCP ? test_tcp(s->inner, flags, bytes, n) : test_udp(s->inner, bytes, n);
	if (s->protocol == IP_PROTO_TCP)
		((struct tcp_header *)(test_data(&f) + f.len - n) - 1)->seq = be32_from(idx * SEGMENT - 500);
	set_id(&f, idx);
	test_fix_checksums(&f);

	memset(bytes, 0, t->n_bytes);
	bytes[0] = t->first_byte;
	memcpy(bytes + t->n_bytes, test_data(&f) + ETH_BYTES, f.len - ETH_BYTES);
	n = t->n_bytes + f.len - ETH_BYTES;
	if (t->protocol == GRE && t->has_checksum)
		store16(bytes + 4, checksum_compute(bytes, n));
	const uint8_t protocol = t->protocol == IP_PROTO_IPIP && test_is_ip6(&f) ? IP_PROTO_IP6 : t->protocol;
	f = protocol == IP_PROTO_UDP ? test_udp(s->outer, bytes, n) : test_ip_proto(s->outer, protocol, bytes, n);
	set_id(&f, idx);
	if (protocol == IP_PROTO_UDP && !t->has_checksum)
		store16(test_data(&f) + f.len - n - 2, 0);
	return f;
}

static struct gso describe(const struct test_frame *f, uint8_t protocol)
{
	const uint32_t l4_bytes = protocol == IP_PROTO_TCP ? sizeof(struct tcp_header) : sizeof(struct udp_header);
	return (struct gso){ .frame_bytes = f->len,
		                 .segment_bytes = SEGMENT,
		                 .l4_off = (uint16_t)(f->len - PAYLOAD - l4_bytes),
		                 .protocol = protocol };
}

START_TEST(frames_of_each_tunnel_are_cut_into_its_packets)
{
	static const uint8_t flags[] = { TCP_ACK | TCP_CWR, TCP_ACK, TCP_ACK, TCP_ACK | TCP_PSH | TCP_FIN };
	for (uint32_t i = 0; i < 32 * sizeof tunnels / sizeof *tunnels; i++) {
		const struct shape s = { &tunnels[i / 32], &tuples[i % 4], &tuples[i / 4 % 4],
			                     i / 16 % 2 ? IP_PROTO_TCP : IP_PROTO_UDP };
		struct test_frame large = build(&s, 0, PAYLOAD, FLAGS);
		struct gso g = describe(&large, s.protocol);
		ck_assert_msg(gso_read(&g, test_data(&large), large.len - PAYLOAD), "%s, case %u", s.tunnel->what, i);
		ck_assert_uint_eq(g.n_packets, 4);
		if (g.tunnel_off == 0 || g.tunnel_protocol != s.protocol) // a NIC takes UDP in UDP for plain UDP
			ck_assert_uint_eq(gso_find_l4(&g, test_data(&large), large.len), g.l4_off);
		for (uint32_t idx = 0; idx < 4; idx++) {
			const uint32_t n = gso_payload_bytes(&g, idx);
			struct test_frame want = build(&s, idx, idx < 3 ? SEGMENT : 7, flags[idx]);
			struct test_frame got = large;
			memcpy(test_data(&got) + g.headers_bytes, test_data(&large) + g.headers_bytes + idx * SEGMENT, n);
			gso_finish(&g, test_data(&got), idx);
			ck_assert_uint_eq(g.headers_bytes + n, want.len);
			ck_assert_msg(memcmp(test_data(&got), test_data(&want), want.len) == 0, "%s, case %u, packet %u",
			              s.tunnel->what, i, idx);
		}
	}
}
END_TEST

static bool is_read(struct tunnel t, int l4_error)
{
	struct test_frame f = build(&(struct shape){ &t, tuples, tuples, IP_PROTO_UDP }, 0, PAYLOAD, 0);
	struct gso g = describe(&f, IP_PROTO_UDP);
	g.l4_off = (uint16_t)(g.l4_off + l4_error);
	return gso_read(&g, test_data(&f), f.len);
}

START_TEST(what_cannot_be_cut_is_refused)
{
	enum { MOST = GSO_HEADERS_MAX - ETH_BYTES - 2 * IP4_BYTES };
	ck_assert(is_read((struct tunnel){ "the longest", GRE, 0, MOST, false }, 0));
	ck_assert(!is_read((struct tunnel){ "too long", GRE, 0, MOST + 2, false }, 0));
	ck_assert(!is_read((struct tunnel){ "GRE with sequence numbers", GRE, 0x10, 8, false }, 0));
	ck_assert(!is_read((struct tunnel){ "ESP", 50, 0, 8, false }, 0));
	ck_assert(!is_read(tunnels[0], 4));
	ck_assert(!is_read(tunnels[0], -4));
}
END_TEST

SUITE_MAIN("gso", frames_of_each_tunnel_are_cut_into_its_packets, what_cannot_be_cut_is_refused)
