// The world numbers its addresses in 32 bits. With --ip6, they are the last bits of addresses in 2001:db8::/96.
// The functions that read an IP header take either family, and return those numbers.
#pragma once

#include "common/model/ip_addr.h"
#include "common/packet/parse.h"

static inline struct ip_addr ip_of_number(be32 number, bool is_ip6)
{
	struct ip_addr addr = { { 0x20, 0x01, 0x0d, 0xb8 } };
	store32(addr.bytes + 12, number);
	return is_ip6 ? addr : ip_addr_from_v4(number);
}

static inline bool header_is_ip6(const uint8_t *ip)
{
	return ip[0] >> 4 == 6;
}

static inline be32 header_src(const uint8_t *ip)
{
	return load32(ip + (header_is_ip6(ip) ? 20 : 12));
}

static inline be32 header_dst(const uint8_t *ip)
{
	return load32(ip + (header_is_ip6(ip) ? 36 : 16));
}

static inline uint8_t header_protocol(const uint8_t *ip)
{
	return ip[header_is_ip6(ip) ? 6 : 9];
}

// Of a tunnel (common/packet/encap.h).
static inline uint16_t header_mark(const uint8_t *ip)
{
	return be16_to(load16(ip + (header_is_ip6(ip) ? 2 : 4)));
}

static inline uint32_t header_bytes(const uint8_t *ip)
{
	return header_is_ip6(ip) ? IP6_BYTES : IP4_BYTES;
}

static inline uint32_t header_packet_bytes(const uint8_t *ip)
{
	return header_is_ip6(ip) ? IP6_BYTES + (uint32_t)be16_to(load16(ip + 4)) : be16_to(load16(ip + 2));
}

static inline const uint8_t *header_payload(const uint8_t *ip)
{
	return ip + header_bytes(ip);
}

static inline bool header_is_tunnel(const uint8_t *ip)
{
	return header_protocol(ip) == IP_PROTO_IPIP || header_protocol(ip) == IP_PROTO_IP6;
}
