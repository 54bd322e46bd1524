// One-to-one NAT: one address of a packet of any protocol is replaced, and nothing else (RFC 3022 section 2.1, RFC 5508 section 4).
//
// Checksums that cover the address follow incrementally: that of IPv4, and those with a pseudo-header (ip_layout.h).
// A later fragment has only the first of them. An ICMP error that quotes a packet of the old address is
// rewritten inside as well. Rewriting back restores the packet, but for a checksum of 0xffff, which may become the equivalent 0.
// Nothing is read beyond n_bytes, and of TCP and UDP no payload. Fuzz target: tests/fuzz/address_nat.
#pragma once

#include <stdint.h>

#include "common/packet/addr_handles.h"

enum nat_side { NAT_SOURCE, NAT_DESTINATION };

// Replaces the packet's source or destination address with `addr`, and updates the checksums. `packet` must begin with
// a whole IP header of either family. `addr` has 4 or 16 bytes accordingly, and must lie outside the packet.
void address_nat_rewrite(uint8_t *packet, uint32_t n_bytes, enum nat_side side, const uint8_t *addr);

// Replaces one address of the packet that an ICMP error quotes, and updates the checksums. ip_layout_quote_off must
// have found the quote in these n_bytes.
void address_nat_rewrite_quoted(uint8_t *packet, uint32_t n_bytes, enum nat_side side, const uint8_t *addr);

// Removes the shortest prefix length from `lengths`, which has a bit for each, and returns it. Sets `ret_start` to
// `addr` masked to that length. This serves tables of IPv6 prefixes that are searched length by length.
static inline uint32_t ip6_take_length(unsigned __int128 *lengths, const uint8_t *addr, uint8_t *ret_start)
{
	const uint64_t low = (uint64_t)*lengths;
	const uint32_t bits =
		(uint32_t)(low != 0 ? __builtin_ctzll(low) : 64 + __builtin_ctzll((uint64_t)(*lengths >> 64)));
	*lengths &= *lengths - 1;
	memset(ret_start, 0, IP6_ADDR_BYTES);
	memcpy(ret_start, addr, bits / 8);
	ret_start[bits / 8] = addr[bits / 8] & (uint8_t)(0xff00u >> bits % 8);
	return bits;
}
