// Up to 32 frames on the burst path: an array for each fact about them, and a bit for each frame in a set.
//
// Vector stages (lanes.h) work on eight neighbours in these arrays. The other stages visit the set of frames that needs them, so a mixed burst
// costs no branch for each packet. An element means something only if its frame is in the set that the stage was given.
// Threads: it lives on a worker's stack.
#pragma once

#include <stddef.h>

#include "common/base/simd.h"
#include "mux/core/counters.h"
#include "mux/core/path/burst/burst_path.h"
#include "mux/core/tables/tables.h"

// NOLINTBEGIN(bugprone-macro-parentheses): they declare i
// Visits the members of a set in ascending order. It reads the set once.
#define BURST_EACH(i, set)                                                                            \
	for (size_t i, rest_##i = (set); rest_##i != 0 && (i = __builtin_ia32_tzcnt_u64(rest_##i), true); \
	     rest_##i &= rest_##i - 1)

// The same for work that nearly every packet needs. If the set is full, a counted loop saves finding the bits.
// clang-format off
#define BURST_DO(i, set, statement) \
	do { \
		if ((set) == UINT32_MAX) { \
			_Pragma("GCC unroll 1") \
			for (size_t first = 0; first < BURST_FRAMES; first += 4) \
				_Pragma("GCC unroll 4") \
				for (size_t i = first, k = 0; k < 4; k++, i++) \
					statement; \
		} else { \
			BURST_EACH (i, set) \
				statement; \
		} \
	} while (0)
// clang-format on
// NOLINTEND(bugprone-macro-parentheses)

struct burst {
	// From the packet. Addresses and ports are as on the wire.
	alignas(32) uint32_t first_words[BURST_FRAMES]; // of the IP header
	uint32_t l3_bytes[BURST_FRAMES];
	uint32_t l4_bytes[BURST_FRAMES];
	uint32_t l4_checks[BURST_FRAMES]; // byte 0: TCP's data offset; upper half: 0 if UDP lacks a checksum that it needs
	uint32_t protocols[BURST_FRAMES];
	uint32_t ports[BURST_FRAMES]; // the source in the lower half
	uint32_t addrs_high[BURST_FRAMES]; // the IPv4 source, or half of flow_hash_addrs6
	uint32_t addrs_low[BURST_FRAMES]; // the IPv4 destination, or the other half
	struct addr_ref vips[BURST_FRAMES];

	uint32_t hashes_low[BURST_FRAMES];
	uint32_t hashes_high[BURST_FRAMES];
	uint32_t bucket_hashes[BURST_FRAMES]; // the upper half of the flow's hash, or of the client's

	// From the tables.
	uint64_t keys[BURST_FRAMES]; // the endpoint's, or the VIP's own if no endpoint has the port
	uint32_t line_words[BURST_FRAMES]; // the offset of the key's line, in words of 8 bytes
	const struct vip_entry *entries[BURST_FRAMES];
	uint8_t traits[BURST_FRAMES];
	uint32_t counters[BURST_FRAMES]; // the offset of its struct vip_traffic in struct vip_counters
	union { // being loaded
		const uint8_t *bucket;
		const struct addr_ref *dip;
		const struct snat_page *leases;
		struct pin_set *pins;
	} places[BURST_FRAMES];
	struct addr_ref ways[BURST_FRAMES]; // the DIP or its via; none if the frame has no DIP

	// The outer header.
	uint16_t marks[BURST_FRAMES]; // of the set `marked`
	uint32_t source_hashes[BURST_FRAMES];
	uint32_t heads4[BURST_FRAMES]; // the first 4 bytes of IPv4
	__m128i tails4[BURST_FRAMES]; // the other 16
	uint64_t heads6[BURST_FRAMES]; // the first 8 bytes of IPv6

	const struct lanes *lanes;
	struct mux_frame *frames;
	uint32_t n;
	uint32_t rx_bytes; // of all frames
	bool is_hashed;

	// Sets.
	uint32_t all;
	uint32_t plain; // valid TCP or UDP to our MAC, from no martian, without IP options, extension headers or fragments
	uint32_t ip6;
	uint32_t listed; // some VIP has an endpoint on the port
	uint32_t to_buckets;
	uint32_t unread; // the bucket is being loaded
	uint32_t to_vms;
	uint32_t to_lessees;
	uint32_t flagged; // the bucket had other owners
	uint32_t pinned;
	uint32_t passed; // the pinned DIP cannot answer
	uint32_t marked;
};

// Returns the set of plain frames whose entries have this trait.
static inline uint32_t burst_with_trait(const struct burst *b, enum vip_trait trait)
{
	const __m256i traits = _mm256_load_si256((const __m256i *)b->traits);
	return (uint32_t)_mm256_movemask_epi8(_mm256_slli_epi16(traits, 7 - __builtin_ctz(trait))) & b->plain;
}

static inline uint32_t burst_count(uint32_t set)
{
	return (uint32_t)__builtin_popcount(set);
}

// Zeroes an aligned array of a 32-bit word for each frame. For memset, gcc would start a slow string instruction.
static inline void burst_clear(void *words)
{
	__m256i *const at = words;
	at[0] = at[1] = at[2] = at[3] = _mm256_setzero_si256();
}

// Returns the traffic counters in `vips` that frame i counts for.
static inline struct vip_traffic *burst_traffic(const struct burst *b, size_t i, struct vip_counters *vips)
{
	return (struct vip_traffic *)((char *)vips + b->counters[i]);
}
