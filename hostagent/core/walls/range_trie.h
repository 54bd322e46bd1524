// Finds the ranges that hold a key, in a time that does not depend on their number.
//
// The ends of all ranges cut the keys into intervals. Each interval has a row of bits, set by the ranges that cover it. A trie with one cache line
// per node leads from a key to its row, 4 bits a step. Memory: up to two rows per range.
// Threads: made by the control thread, read by any.
#pragma once

#include <stdint.h>

#include "common/base/error.h"

#define RANGE_STRIDE 4
#define RANGE_ROW_WORDS 4 // rows are multiples of it: one vector

typedef unsigned __int128 range_key; // a shorter key stands in the highest bits

struct key_range {
	range_key first;
	range_key last;
	uint32_t bit; // several ranges may share one
};

struct range_trie {
	// An entry is the offset of a node in `entries`, or, when negative, the complement of a row's offset in `rows`.
	int32_t root;
	int32_t *entries;
	uint64_t *rows;
};

// Returns the number of words in a row of n_bits.
static inline uint32_t range_row_words(uint32_t n_bits)
{
	return (n_bits + 64 * RANGE_ROW_WORDS - 1) / (64 * RANGE_ROW_WORDS) * RANGE_ROW_WORDS;
}

// Builds the trie of n ranges. Returns 0 or ERR_NO_MEMORY. The caller must call range_trie_fini in either case.
NODISCARD int range_trie_init(struct range_trie *t, const struct key_range *ranges, uint32_t n, uint32_t row_words);
void range_trie_fini(struct range_trie *t);

// Returns the row that has the bits of all ranges that hold the key.
static inline const uint64_t *range_trie_find(const struct range_trie *t, range_key key)
{
	int64_t entry = t->root;
	for (; entry >= 0; key <<= RANGE_STRIDE)
		entry = t->entries[entry + (int64_t)(key >> (128 - RANGE_STRIDE))];
	return t->rows + ~entry;
}

// Returns the key's row like range_trie_find, for a trie whose keys have at most 64 bits.
static inline const uint64_t *range_trie_find_short(const struct range_trie *t, uint64_t key)
{
	int64_t entry = t->root;
	for (; entry >= 0; key <<= RANGE_STRIDE)
		entry = t->entries[entry + (int64_t)(key >> (64 - RANGE_STRIDE))];
	return t->rows + ~entry;
}
