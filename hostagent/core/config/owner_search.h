// The search: where a packet goes after the chain (chain.h), if its bucket had more owners than it lists.
//
//   end of the chain --> candidate with the lowest rank --> next higher rank --> ... --> nobody knows it, as at the end of a chain
//
// The candidates are the history's unlisted DIPs and the bucket's owners, except silent ones. A DIP's rank is its key XOR the flow's hash.
// So DIPs of one subnet, which often share a host, follow each other, and flows begin their searches at different hosts.
// The holder's own rank says how far the search has come. The packet needs no list, and cannot loop, whatever each agent knows.
//
// Its mark is one that no chain produces: seven owners asked within three hops.
// Pure: no state. Cost of a step: a few binary searches.
#pragma once

#include <stdint.h>

#include "common/base/bytes.h"
#include "common/base/hash.h"

// It stands in the mark in place of the hops, and only rises.
enum search_round {
	SEARCH_NONE,
	SEARCH_FLOW,
	SEARCH_FLOW_THEN_CLIENT, // a DIP that was asked has another flow of the client, and affinity wants it found again
	SEARCH_CLIENT,
};

#define SEARCH_MARK 0x8078u
#define SEARCH_MARK_MASK 0xc07cu
#define SEARCH_NOT_FOUND UINT32_MAX

// Returns the round of the search that a tunnel mark names, or SEARCH_NONE if it names none.
static inline enum search_round search_round_of(uint16_t mark)
{
	return (mark & SEARCH_MARK_MASK) == SEARCH_MARK ? (enum search_round)(mark & 3) : SEARCH_NONE;
}

// Returns the search key of an IPv6 address. The key of an IPv4 address is the address as a number.
static inline uint64_t search_key6(const uint8_t *addr)
{
	return hash_mix64(load64(addr)) ^ __builtin_bswap64(load64(addr + 8));
}

// Returns the index of the key with the lowest rank that is at least `from`, or SEARCH_NOT_FOUND. The n keys must be
// ascending, since the function descends them as a binary trie.
static inline uint32_t search_find(const uint64_t *keys, uint32_t n, uint64_t hash, uint64_t from)
{
	struct span {
		uint32_t first;
		uint32_t end;
	} s = { 0, n }, higher = { 0, 0 };
	while (s.first < s.end) {
		const uint64_t differ = keys[s.first] ^ keys[s.end - 1];
		const uint64_t low_bits = differ == 0 ? 0 : UINT64_MAX >> __builtin_clzll(differ);
		if (((keys[s.first] ^ hash) | low_bits) < from) {
			s = higher;
			higher = (struct span){ 0, 0 };
			continue;
		}
		if (differ == 0)
			return s.first;
		const uint64_t bit = low_bits ^ low_bits >> 1;
		uint32_t split = s.first;
		for (uint32_t end = s.end; split < end;) {
			const uint32_t middle = split + (end - split) / 2;
			if ((keys[middle] & bit) == 0)
				split = middle + 1;
			else
				end = middle;
		}
		const struct span halves[2] = { { s.first, split }, { split, s.end } };
		const bool lower = (hash & bit) != 0;
		const bool is_lower_passed = ((keys[halves[lower].first] ^ hash) | (bit - 1)) < from;
		s = halves[lower != is_lower_passed];
		if (!is_lower_passed)
			higher = halves[!lower];
	}
	return SEARCH_NOT_FOUND;
}
