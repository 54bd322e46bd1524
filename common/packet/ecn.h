// DSCP and ECN of packets inside packets: the byte that IPv4 calls type of service, and IPv6 traffic class.
//
// The outer header begins with a copy of the inner one's (RFC 2003 section 3.1, RFC 2473 section 6.4), so that the fabric prefers what is
// marked, and may say that it is congested (RFC 3168). Where the outer header ends, the inner packet learns what the fabric said (RFC 6040,
// normal mode). An outer header without a mark (0) changes nothing. Any thread; no state.
#pragma once

#include <stdint.h>

#include "common/packet/checksum.h"
#include "common/packet/headers.h"

// The lower two bits (RFC 3168 section 5).
enum ecn { ECN_NOT_ECT = 0, ECN_ECT1 = 1, ECN_ECT0 = 2, ECN_CE = 3, ECN_MASK = 3 };

// In the first 64 bits of a header, as load64 has them.
#define IP4_ECN_BITS (ECN_MASK << 8)
#define IP6_ECN_BITS (ECN_MASK << 12)

// Returns the DSCP and ECN byte of a packet of either family.
static inline uint8_t ip_tos(const uint8_t *ip)
{
	return ip[0] >> 4 == 6 ? (uint8_t)(be16_to(load16(ip)) >> 4) : ip[1];
}

static inline void ip_put_ecn(uint8_t *ip, enum ecn ecn)
{
	be16 before = load16(ip);
	if (ip[0] >> 4 == 6) {
		store16(ip, (be16)((before & ~IP6_ECN_BITS) | ecn << 12));
		return;
	}
	struct ip4_header *ip4 = (struct ip4_header *)ip;
	ip4->tos = (uint8_t)((ip4->tos & ~ECN_MASK) | ecn);
	ip4->checksum = checksum_update16(ip4->checksum, before, load16(ip));
}

// Returns the ECN bits that are clear in `inner`, the first 64 bits of the inner header. Only an outer header with one
// of these bits, which is rare, can change the packet or get it dropped. The burst paths test for that if both headers
// are of one family.
static inline uint64_t ecn_missing(uint64_t inner, uint64_t ecn_bits)
{
	return ~inner & ecn_bits;
}

// Applies the outer header's ECN to the inner packet on decapsulation (the table of RFC 6040 section 4.2). `outer_tos`
// is as ip_tos returns it. Returns false if the packet must be dropped, because the fabric is congested and the sender
// understands only loss.
static inline bool ecn_leave_tunnel(uint8_t *inner, uint8_t outer_tos)
{
	const enum ecn outer = (enum ecn)(outer_tos & ECN_MASK);
	const enum ecn own = (enum ecn)(ip_tos(inner) & ECN_MASK);
	if (own == ECN_NOT_ECT)
		return outer != ECN_CE;
	if (outer == ECN_CE || (outer == ECN_ECT1 && own == ECN_ECT0))
		ip_put_ecn(inner, outer);
	return true;
}
