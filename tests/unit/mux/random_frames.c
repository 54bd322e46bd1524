#include "tests/unit/mux/random_frames.h"

#include <stdio.h>
#include <stdlib.h>

enum { INET_TEXT = 16 };

unsigned pick(unsigned *seed, unsigned n)
{
	return (unsigned)rand_r(seed) % n;
}

// An ICMP error about something that a VIP, or nobody, may have sent.
static struct test_frame random_error(const struct test_tuple *t, unsigned *seed)
{
	static const uint8_t types[] = { ICMP_UNREACHABLE, ICMP_TIME_EXCEEDED, ICMP_PARAMETER_PROBLEM, 4, 5 };
	struct test_tuple sent = { .src = pick(seed, 10) == 0 ? "203.0.113.1" : t->dst, .dst = t->src };
	sent.src_port = t->dst_port;
	sent.dst_port = t->src_port;
	struct test_frame inside;
	switch (pick(seed, 3)) {
	case 0: inside = test_tcp(&sent, TCP_ACK, NULL, pick(seed, 100)); break;
	case 1: inside = test_udp(&sent, NULL, pick(seed, 100)); break;
	default: inside = test_icmp(&sent, pick(seed, 4) == 0 ? 0 : ICMP_ECHO, 0, t->dst_port, 1, NULL, 20); break;
	}
	return test_icmp_error(t, types[pick(seed, 5)], 0, &inside, 20 + pick(seed, 50));
}

// One of three fragments of one of a few datagrams; one in forty at another place.
static struct test_frame random_fragment(unsigned *seed)
{
	char src[INET_TEXT], dst[INET_TEXT];
	enum { PIECE_UNITS = 8, N_PIECES = 3 };
	snprintf(src, sizeof src, "198.51.100.%u", 1 + pick(seed, 3));
	snprintf(dst, sizeof dst, "203.0.113.%u", 1 + pick(seed, 3));
	struct test_tuple t = {
		.src = src, .dst = dst, .src_port = FEW_PORT, .dst_port = (uint16_t)(pick(seed, 2) == 0 ? 80 : FIRST_PORT + 9)
	};
	struct test_frame f;
	switch (pick(seed, 4)) {
	case 0: f = test_tcp(&t, TCP_ACK, NULL, PIECE_UNITS * 8 - 20); break;
	case 1: f = test_icmp(&t, ICMP_ECHO, 0, 7, 1, NULL, PIECE_UNITS * 8 - 8); break;
	default: f = test_udp(&t, NULL, PIECE_UNITS * 8 - 8); break;
	}
	struct ip4_header *ip = (struct ip4_header *)(test_data(&f) + ETH_BYTES);
	uint16_t piece = (uint16_t)pick(seed, N_PIECES);
	ip->id = (be16)pick(seed, 10);
	test_set_fragment(&f, (uint16_t)(piece * PIECE_UNITS + (pick(seed, 40) == 0)), piece + 1 < N_PIECES);
	return f;
}

static void forbid_fragments(struct test_frame *f)
{
	((struct ip4_header *)(test_data(f) + ETH_BYTES))->fragment = be16_from(IP4_DONT_FRAGMENT);
	test_fix_checksums(f);
}

// TCP, UDP, ICMPv6 or another protocol, to a VIP of IPv6, the mux or nobody, from all kinds of addresses.
static struct test_frame random_frame6(unsigned *seed)
{
	static const char *const edges[] = {
		"::", "::1", "fe80::1", "ff02::1", "::ffff:198.51.100.1", "2001:db8::203.0.113.1"
	};
	char src[IP_ADDR_TEXT_BYTES], dst[IP_ADDR_TEXT_BYTES];
	snprintf(src, sizeof src, "2001:db8:c::%u", 1 + pick(seed, 200));
	snprintf(dst, sizeof dst, "2001:db8::203.0.113.%u", pick(seed, N_VIPS + 3));
	struct test_tuple t = { .src = pick(seed, 10) == 0 ? edges[pick(seed, 6)] : src,
		                    .dst = pick(seed, 20) == 0 ? MUX_ADDRESS6 : dst,
		                    .src_port = (uint16_t)pick(seed, 65536),
		                    .dst_port =
		                        (uint16_t)(pick(seed, 2) == 0 ? 80 + pick(seed, 5) : FIRST_PORT + pick(seed, N_LEASED)),
		                    .ip_options_bytes = pick(seed, 10) == 0 ? 8 : 0 };
	uint32_t n = pick(seed, 40) == 0 ? 1480 + pick(seed, 80) : pick(seed, 200);
	struct test_frame inside;
	switch (pick(seed, 10)) {
	case 0: return test_icmp(&t, (uint8_t)(ICMP6_ECHO + pick(seed, 2)), 0, t.dst_port, 1, NULL, n);
	case 1: return test_ip_proto(&t, 132, NULL, n + 40);
	case 4: { // a Routing header of type 0, which nobody follows
		static const uint8_t routing[48] = { IP_PROTO_TCP, 2, 0, 1 };
		return test_ip_proto(&t, IP_PROTO_ROUTING, routing, sizeof routing);
	}
	case 5: t.dst = MUX_ADDRESS6; return test_icmp(&t, ICMP6_NEIGHBOR_SOLICITATION, 0, 0, 0, NULL, 16);
	case 2: {
		struct test_frame f = test_udp(&t, NULL, n);
		if (pick(seed, 4) == 0 && t.ip_options_bytes == 0)
			store16(test_data(&f) + ETH_BYTES + IP6_BYTES + 6, 0);
		return f;
	}
	case 3: {
		struct test_tuple back = { .src = t.dst, .dst = t.src, .src_port = t.dst_port, .dst_port = t.src_port };
		inside = test_tcp(&back, TCP_ACK, NULL, pick(seed, 100));
		return test_icmp_error(&t, (uint8_t)(1 + pick(seed, 4)), 0, &inside, 40 + pick(seed, 60));
	}
	default: return test_tcp(&t, pick(seed, 3) == 0 ? TCP_SYN : (uint8_t)pick(seed, 64), NULL, n);
	}
}

struct test_frame random_frame(unsigned *seed, unsigned of_100)
{
	if (pick(seed, 100) < of_100)
		return random_frame6(seed);
	char src[INET_TEXT], dst[INET_TEXT];
	bool is_of_few = pick(seed, 2) == 0; // of whom some are pinned
	snprintf(src, sizeof src, "198.51.100.%u", 1 + pick(seed, is_of_few ? N_FEW : 254));
	snprintf(dst, sizeof dst, "203.0.113.%u", pick(seed, N_VIPS + 3)); // some are no VIPs
	static const char *const edges[] = { "0.0.0.1",   "1.0.0.1",   "126.0.0.1", "127.0.0.1",
		                                 "128.0.0.1", "223.0.0.1", "224.0.0.1", "255.255.255.255" };
	struct test_tuple t = {
		.src = pick(seed, 10) == 0 ? edges[pick(seed, 8)] : src,
		.dst = pick(seed, 20) == 0   ? MUX_ADDRESS
		       : pick(seed, 50) == 0 ? edges[0]
		                             : dst,
		.src_port = (uint16_t)(is_of_few ? FEW_PORT + pick(seed, N_FEW) : pick(seed, 65536)),
		.dst_port = (uint16_t)(pick(seed, 2) == 0    ? 80 + pick(seed, 5)
		                       : pick(seed, 20) == 0 ? PIN_PORT
		                                             : FIRST_PORT + pick(seed, N_LEASED)),
		.ip_options_bytes = pick(seed, 10) == 0 ? 4 * pick(seed, 11) : 0,
	};
	uint32_t n = pick(seed, 40) == 0 ? 1520 + pick(seed, 60) : pick(seed, 200);
	switch (pick(seed, 16)) {
	case 0: return test_icmp(&t, pick(seed, 2) == 0 ? ICMP_ECHO_REPLY : ICMP_ECHO, 0, t.dst_port, 1, NULL, n);
	case 1: return test_arp((uint16_t)(1 + pick(seed, 2)), &TEST_MAC_A, src, NULL, MUX_ADDRESS, &MUX_MAC);
	case 6: return random_error(&t, seed);
	case 8:
	case 9: return random_fragment(seed);
	case 7: return test_ip_proto(&t, 38, NULL, n + 40); // one of those that look like TCP and UDP to the stages
	case 2:
	case 3:
	case 4:
	case 5: {
		struct test_frame f = test_udp(&t, NULL, n);
		if (pick(seed, 2) == 0)
			forbid_fragments(&f);
		return f;
	}
	default: return test_tcp(&t, pick(seed, 3) == 0 ? TCP_SYN : (uint8_t)pick(seed, 64), NULL, n);
	}
}

void random_damage(struct test_frame *f, unsigned *seed)
{
	switch (pick(seed, 16)) {
	case 0: f->len = pick(seed, f->len + 1); return;
	case 1:
	case 2: test_data(f)[pick(seed, f->len < 60 ? f->len : 60)] ^= (uint8_t)(1u << pick(seed, 8)); return;
	case 3: test_set_fragment(f, (uint16_t)pick(seed, 50), pick(seed, 2) == 0); return;
	default: return;
	}
}

// A flow of the few, pinned to any DIP that its endpoint has, or to none of them.
static struct pin random_pin(const struct fixture *f, unsigned *seed)
{
	be32 vip = be32_from(0xcb007100u + pick(seed, N_VIPS + 3));
	struct pin pin = { .remote = pin_addr_from_ip4(be32_from(0xc6336401u + pick(seed, N_FEW))),
		               .vip = pin_addr_from_ip4(vip),
		               .dip = pin_addr_from_ip4(test_ip4("10.1.9.9")),
		               .remote_port = be16_from((uint16_t)(FEW_PORT + pick(seed, N_FEW))),
		               .vip_port = be16_from((uint16_t)(80 + pick(seed, 5))),
		               .protocol = pick(seed, 2) == 0 ? IP_PROTO_TCP : IP_PROTO_UDP };
	const struct vip_entry *e = vip_lookup(f->tables, addr_ref_of_ip4(vip), pin.vip_port, pin.protocol);
	if (e != NULL && e->dips->n > 0 && pick(seed, 10) > 0)
		pin.dip = pin_addr_from_ip4(addr_ref_ip4(e->dips->items[pick(seed, e->dips->n)]));
	return pin;
}

struct test_frame random_pins(const struct fixture *f, unsigned *seed)
{
	static uint64_t stamp = MUX_NOW_REAL_US;
	struct pin pins[PINS_MAX];
	uint32_t n = 1 + pick(seed, PINS_MAX);
	for (uint32_t i = 0; i < n; i++)
		pins[i] = random_pin(f, seed);
	return fixture_pin_frame(f, RANDOM_HOST, stamp++, pins, n);
}
