// Replaces the prefixes of a packet's addresses by others of the same length, and keeps the host bits. This maps a
// private network's subnets to their blocks of DIPs, or back (docs/internals/networks.md).
//
// A swap changes every checksum that covers the address by a constant, so no payload is read. A later fragment has only
// the checksum of its IPv4 header, and UDP without a checksum stays so. In an ICMP error, both quoted addresses are
// swapped too, whoever sent it. A packet inside a tunnel is payload, and stays as it is.
//
// Checksums are complete: the ports finish partial ones on receipt (common/dpdk/frame_port.h). The exception is a large
// frame's TCP checksum, which means nothing before the swap or after it.
//
// The opposite swap restores the packet, except that a checksum of 0xffff may come back as the equivalent 0.
// Pure; any thread. Nothing is read beyond n_bytes. Fuzz target: tests/fuzz/prefix_swap.
#pragma once

#include <stdckdint.h>
#include <stdint.h>

#include "common/base/compiler.h"
#include "common/packet/checksum.h"
#include "common/packet/headers.h"

#define PREFIX_SWAP_PAIRS_MAX 8 // of each family

// The words are an IPv4 address or the first half of an IPv6 address, as they lie in the packet.
struct prefix_pair {
	uint64_t mask;
	uint64_t from;
	uint64_t flip; // the bits in which the two prefixes differ
	uint16_t delta; // for checksum_apply
};

// One direction. A zeroed struct swaps nothing. The pairs are searched in the order in which they were added.
struct prefix_swap {
	struct prefix_pair twice[2]; // by is_ip6: the first pair, for both addresses of a header at once
	struct prefix_pair pairs[2][PREFIX_SWAP_PAIRS_MAX + 1]; // by is_ip6; a mask of 0 ends the list
};

// The bits of a swap's result.
enum prefix_swapped {
	SWAPPED_SOURCE = 1,
	SWAPPED_DESTINATION = 2,
	SWAPPED_BOTH = SWAPPED_SOURCE | SWAPPED_DESTINATION,
	SWAPPED_QUOTED_SOURCE = 4,
	SWAPPED_QUOTED_DESTINATION = 8,
	SWAP_HAS_QUOTE = 16, // the packet is an ICMP error that quotes a whole IP header, swapped or not
	SWAP_NOT_IP = 32, // the frame has no whole IP header, and is unchanged
};

// Adds a pair that maps the prefix `from` to the prefix `to`. The swap must have room for it.
// Both are the 16 bytes of a struct ip_addr, with IPv4 mapped, and are of one family. `n_bits` is their length: 1 to 32
// for IPv4, and 1 to 64 for IPv6.
void prefix_swap_add(struct prefix_swap *s, const uint8_t *from, const uint8_t *to, uint32_t n_bits);

// Swaps the prefix in the 16 bytes of a struct ip_addr. Returns false, and changes nothing, if the address is in none
// of the prefixes.
bool prefix_swap_address(const struct prefix_swap *s, uint8_t *addr);

// Swaps the prefixes in an IP packet of either family, which may be cut short. Returns bits of enum prefix_swapped.
uint32_t prefix_swap_packet(const struct prefix_swap *s, uint8_t *packet, uint32_t n_bytes);

// Returns the pair whose prefix holds the address of 4 or 16 bytes at `addr`, or NULL.
FOR_EACH_FAMILY const struct prefix_pair *prefix_swap_lookup(const struct prefix_swap *s, const uint8_t *addr,
                                                             bool is_ip6)
{
	const uint64_t word = is_ip6 ? load64(addr) : load32(addr);
	for (const struct prefix_pair *pair = s->pairs[is_ip6]; pair->mask != 0; pair++)
		if (__builtin_expect((word & pair->mask) == pair->from, 1))
			return pair;
	return nullptr;
}

// Swaps the prefix of the address at `addr`, which must lie in the pair's prefix. Returns the checksum delta.
FOR_EACH_FAMILY uint16_t prefix_pair_apply(const struct prefix_pair *pair, uint8_t *addr, bool is_ip6)
{
	if (is_ip6)
		store64(addr, load64(addr) ^ pair->flip);
	else
		store32(addr, load32(addr) ^ (uint32_t)pair->flip);
	return pair->delta;
}

// Swaps the prefix of the address at `addr`, and adds the checksum delta to *sum. Returns false if the address is in
// none of the prefixes.
FOR_EACH_FAMILY bool prefix_swap_bytes(const struct prefix_swap *s, uint8_t *addr, bool is_ip6, uint32_t *sum)
{
	const struct prefix_pair *pair = prefix_swap_lookup(s, addr, is_ip6);
	if (pair != nullptr)
		*sum += prefix_pair_apply(pair, addr, is_ip6);
	return pair != nullptr;
}

// Applies a delta to a checksum as checksum_apply does, in a form that compiles to fewer instructions here.
static inline be16 prefix_swap_update(be16 checksum, uint16_t delta)
{
	be16 difference;
	const bool borrows = ckd_sub(&difference, checksum, delta);
	return (be16)(difference - borrows);
}

// Swaps both addresses of a header if they lie in the first prefix, as those of most packets do. Returns true if so.
FOR_EACH_FAMILY bool prefix_swap_both(const struct prefix_swap *s, uint8_t *src, bool is_ip6)
{
	const struct prefix_pair *twice = &s->twice[is_ip6];
	const uint64_t word = load64(src);
	if ((word & twice->mask) != twice->from || twice->mask == 0)
		return false;
	if (is_ip6) {
		if (load64(src + 16) != word)
			return false;
		store64(src + 16, word ^ twice->flip);
	}
	store64(src, word ^ twice->flip);
	return true;
}

// Swaps the addresses of an IP header, and returns bits of enum prefix_swapped. It updates no checksum, but sets
// *ret_delta to the delta for them.
FOR_EACH_FAMILY uint32_t prefix_swap_header(const struct prefix_swap *s, uint8_t *packet, bool is_ip6,
                                            uint16_t *ret_delta)
{
	uint8_t *src = packet + (is_ip6 ? 8 : 12);
	uint8_t *dst = packet + (is_ip6 ? 24 : 16);
	if (__builtin_expect(prefix_swap_both(s, src, is_ip6), 1)) {
		*ret_delta = s->twice[is_ip6].delta;
		return SWAPPED_BOTH;
	}
	const struct prefix_pair *from = prefix_swap_lookup(s, src, is_ip6);
	const struct prefix_pair *to = prefix_swap_lookup(s, dst, is_ip6);
	if (from == nullptr) {
		*ret_delta = to != nullptr ? prefix_pair_apply(to, dst, is_ip6) : 0;
		return to != nullptr ? SWAPPED_DESTINATION : 0;
	}
	*ret_delta = prefix_pair_apply(from, src, is_ip6);
	if (to == nullptr)
		return SWAPPED_SOURCE;
	*ret_delta = checksum_fold((uint32_t)*ret_delta + prefix_pair_apply(to, dst, is_ip6));
	return SWAPPED_BOTH;
}

// Swaps the prefixes in a frame, with a fast path for TCP and UDP right behind the fixed IP header. The frame must be
// long enough for a TCP header.
FOR_EACH_FAMILY uint32_t prefix_swap_plain(const struct prefix_swap *s, uint8_t *frame, uint32_t n_bytes, bool is_ip6)
{
	uint8_t *packet = frame + ETH_BYTES;
	uint8_t *l4 = packet + (is_ip6 ? IP6_BYTES : IP4_BYTES);
	const uint8_t protocol = packet[is_ip6 ? 6 : 9];
	if (__builtin_expect(protocol != IP_PROTO_TCP && protocol != IP_PROTO_UDP, 0))
		return prefix_swap_packet(s, packet, n_bytes - ETH_BYTES);
	uint16_t delta;
	const uint32_t swapped = prefix_swap_header(s, packet, is_ip6, &delta);
	if (!is_ip6)
		store16(packet + 10, prefix_swap_update(load16(packet + 10), delta));
	if (__builtin_expect(protocol == IP_PROTO_TCP, 1)) {
		store16(l4 + 16, prefix_swap_update(load16(l4 + 16), delta));
	} else if (load16(l4 + 6) != 0) { // as checksum_apply_udp does it
		const be16 checksum = prefix_swap_update(load16(l4 + 6), delta);
		store16(l4 + 6, checksum != 0 ? checksum : 0xffff);
	}
	return swapped;
}

// Swaps the prefixes in any Ethernet frame. This is the slow path of prefix_swap_frame.
uint32_t prefix_swap_any_frame(const struct prefix_swap *s, uint8_t *frame, uint32_t n_bytes);

// Swaps the prefixes in an Ethernet frame, of which the first `n_bytes` lie at `frame`. Returns bits of enum
// prefix_swapped.
static HOT_PATH uint32_t prefix_swap_frame(const struct prefix_swap *s, uint8_t *frame, uint32_t n_bytes)
{
	if (__builtin_expect(n_bytes < ETH_BYTES + IP4_TCP_BYTES, 0))
		return prefix_swap_any_frame(s, frame, n_bytes);
	// The EtherType, the version, and the header length of IPv4.
	const uint32_t start = load32(frame + 12);
	if (__builtin_expect((start & be32_from(0xffffff00)) == be32_from(0x08004500), 1) &&
	    __builtin_expect((load16(frame + ETH_BYTES + 6) & be16_from(IP4_OFFSET_MASK)) == 0, 1))
		return prefix_swap_plain(s, frame, n_bytes, false);
	if ((start & be32_from(0xfffff000)) == be32_from(0x86dd6000) && n_bytes >= ETH_BYTES + IP6_TCP_BYTES)
		return prefix_swap_plain(s, frame, n_bytes, true);
	return prefix_swap_any_frame(s, frame, n_bytes);
}
