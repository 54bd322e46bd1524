// A packet that nobody has sent, for those who ask what would become of it: IPv4 or IPv6 with TCP, UDP, an echo request, or another protocol, and
// right checksums. Pure.
#pragma once

#include <stdint.h>

#include "common/packet/headers.h"

#define SAMPLE_PACKET_BYTES (IP6_BYTES + 20)

struct sample_packet {
	const uint8_t *src; // 16 bytes, those of IPv4 as IPv4-mapped ones (RFC 4291 section 2.5.5.2); both of one family
	const uint8_t *dst;
	uint16_t src_port; // of an echo request its identifier
	uint16_t dst_port;
	uint8_t protocol; // of IPv6 IP_PROTO_ICMP, too, means that of the family
	uint8_t tcp_flags;
	bool is_ip6;
};

// Writes the sample packet from its IP header on, and returns its length.
uint32_t sample_packet_write(uint8_t *ip, const struct sample_packet *s);

// Turns the packet into its reply: swaps the addresses and the ports of TCP or UDP, and makes a SYN a SYN-ACK. For
// other protocols it swaps only the addresses. `ip` must be a whole packet without extension headers.
void sample_packet_reverse(uint8_t *ip);
