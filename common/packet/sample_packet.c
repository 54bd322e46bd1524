#include "common/packet/sample_packet.h"

#include <stddef.h>
#include <string.h>

#include "common/packet/checksum.h"

#define SAMPLE_TTL 64
#define SAMPLE_WINDOW 65535

static void write_tcp(uint8_t *l4, const struct sample_packet *s)
{
	const struct tcp_header tcp = { .src_port = be16_from(s->src_port),
		                            .dst_port = be16_from(s->dst_port),
		                            .data_offset = sizeof tcp / 4 << 4,
		                            .flags = s->tcp_flags,
		                            .window = be16_from(SAMPLE_WINDOW) };
	memcpy(l4, &tcp, sizeof tcp);
}

// All others have the ports, if any, where UDP has them, and 8 bytes.
static void write_udp(uint8_t *l4, const struct sample_packet *s)
{
	const struct udp_header udp = { .src_port = be16_from(s->src_port),
		                            .dst_port = be16_from(s->dst_port),
		                            .length = be16_from(sizeof udp) };
	memcpy(l4, &udp, sizeof udp);
}

static void write_echo(uint8_t *l4, const struct sample_packet *s)
{
	const struct icmp_header icmp = { .type = s->is_ip6 ? ICMP6_ECHO : ICMP_ECHO, .id = be16_from(s->src_port) };
	memcpy(l4, &icmp, sizeof icmp);
}

// Where the checksum is behind the start of the header; 0: the protocol has none here.
static uint32_t checksum_at(uint8_t protocol)
{
	switch (protocol) {
	case IP_PROTO_TCP: return offsetof(struct tcp_header, checksum);
	case IP_PROTO_UDP: return offsetof(struct udp_header, checksum);
	case IP_PROTO_ICMP:
	case IP_PROTO_ICMP6: return offsetof(struct icmp_header, checksum);
	default: return 0;
	}
}

static void write_checksum(uint8_t *l4, uint32_t n, uint8_t protocol, uint32_t pseudo)
{
	const uint32_t at = checksum_at(protocol);
	if (at == 0)
		return;
	store16(l4 + at, 0);
	const be16 sum = (be16)~checksum_fold(checksum_add(l4, n, protocol == IP_PROTO_ICMP ? 0 : pseudo));
	store16(l4 + at, sum != 0 ? sum : 0xffff);
}

// Checksums of both headers, whose addresses and ports are there.
static void seal(uint8_t *ip, uint8_t *l4, uint32_t n, uint8_t protocol)
{
	if (ip[0] >> 4 == 6) {
		write_checksum(l4, n, protocol, checksum_pseudo_ip6(ip + 8, n, protocol));
		return;
	}
	struct ip4_header *ip4 = (struct ip4_header *)ip;
	ip4->checksum = 0;
	ip4->checksum = checksum_compute(ip4, IP4_BYTES);
	write_checksum(l4, n, protocol, checksum_add(ip + 12, 8, be16_from(protocol) + be16_from((uint16_t)n)));
}

uint32_t sample_packet_write(uint8_t *ip, const struct sample_packet *s)
{
	const uint32_t l3_bytes = s->is_ip6 ? IP6_BYTES : IP4_BYTES;
	const uint32_t l4_bytes = s->protocol == IP_PROTO_TCP ? sizeof(struct tcp_header) : sizeof(struct udp_header);
	const bool is_echo = ip_protocol_is_icmp(s->protocol);
	const uint8_t protocol = !is_echo ? s->protocol : s->is_ip6 ? IP_PROTO_ICMP6 : IP_PROTO_ICMP;
	uint8_t *l4 = ip + l3_bytes;
	memset(ip, 0, l3_bytes + l4_bytes);
	if (s->is_ip6) {
		struct ip6_header ip6 = { .version_class_label = be32_from(6u << 28),
			                      .payload_length = be16_from((uint16_t)l4_bytes),
			                      .next_header = protocol,
			                      .hop_limit = SAMPLE_TTL };
		memcpy(ip6.src, s->src, sizeof ip6.src);
		memcpy(ip6.dst, s->dst, sizeof ip6.dst);
		memcpy(ip, &ip6, sizeof ip6);
	} else {
		const struct ip4_header ip4 = { .version_ihl = 0x45,
			                            .total_length = be16_from((uint16_t)(l3_bytes + l4_bytes)),
			                            .fragment = be16_from(IP4_DONT_FRAGMENT),
			                            .ttl = SAMPLE_TTL,
			                            .protocol = protocol,
			                            .src = load32(s->src + 12),
			                            .dst = load32(s->dst + 12) };
		memcpy(ip, &ip4, sizeof ip4);
	}
	if (protocol == IP_PROTO_TCP)
		write_tcp(l4, s);
	else if (is_echo)
		write_echo(l4, s);
	else if (protocol == IP_PROTO_UDP)
		write_udp(l4, s);
	seal(ip, l4, l4_bytes, protocol);
	return l3_bytes + l4_bytes;
}

static void swap(uint8_t *a, uint8_t *b, uint32_t n)
{
	uint8_t kept[16];
	memcpy(kept, a, n);
	memcpy(a, b, n);
	memcpy(b, kept, n);
}

void sample_packet_reverse(uint8_t *ip)
{
	const bool is_ip6 = ip[0] >> 4 == 6;
	const uint8_t protocol = is_ip6 ? ip[6] : ip[9];
	uint8_t *l4 = ip + (is_ip6 ? IP6_BYTES : IP4_BYTES);
	const uint32_t n = is_ip6 ? be16_to(load16(ip + 4)) : be16_to(load16(ip + 2)) - (uint32_t)IP4_BYTES;
	if (is_ip6)
		swap(ip + 8, ip + 24, 16);
	else
		swap(ip + 12, ip + 16, sizeof(be32));
	if (protocol == IP_PROTO_TCP || protocol == IP_PROTO_UDP)
		swap(l4, l4 + 2, sizeof(be16));
	if (protocol == IP_PROTO_TCP && l4[13] == TCP_SYN)
		l4[13] = TCP_SYN | TCP_ACK;
	seal(ip, l4, n, protocol);
}
