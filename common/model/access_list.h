// Which sources an endpoint answers: the longest prefix decides (common/model/vip_policy.h), for tens of thousands of them.
//
//   the first 2, 8 or 14 bits --> a verdict, or a node --next 6 bits--> a verdict, or a node --next 6 bits--> ...
//
// A node has 64 places in 24 bytes: one bit each for whether there is a node below, and for the verdict where there is none; the nodes
// below lie side by side, so that a count of bits finds one (Asai and Ohara, Poptrie, SIGCOMM 2015). An IPv4 prefix of 24 bits is two
// nodes deep in a long list. Memory: 10,000 random prefixes of 24 bits take 0.5 MB, of which a packet touches three lines.
// Threads: made by the control thread, read by any.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "common/base/bytes.h"
#include "common/model/vip_policy.h"

#define ACCESS_STRIDE 6
#define ACCESS_FIRST_NODE 2u // 0 and 1 are verdicts

struct access_node {
	uint64_t has_node; // below, by place
	uint64_t allows; // where there is none
	uint32_t first_node; // of those below
	uint32_t reserved;
};

struct access_list {
	uint32_t n_users;
	uint32_t n_rules;
	struct access_rule *rules; // what it was made from
	uint64_t fingerprint; // of that
	uint32_t root_bits; // so that the rest of 32 and of 128 bits are whole strides
	uint32_t *roots; // 0: denied, 1: allowed, else a node, from ACCESS_FIRST_NODE on
	uint32_t n_nodes;
	uint32_t capacity;
	struct access_node *nodes;
};

// From rules as access_rules_validate leaves them, n > 0. NULL: no memory.
struct access_list *access_list_create(const struct access_rule *rules, uint32_t n);
struct access_list *access_list_ref(struct access_list *l);
void access_list_unref(struct access_list *l); // NULL is fine

// The verdict below a root, for the rest of an address: `high` begins with its next bit, `low` goes on behind it.
static inline bool access_list_descend(const struct access_list *l, uint32_t entry, uint64_t high, uint64_t low)
{
	while (entry >= ACCESS_FIRST_NODE) {
		const struct access_node *node = &l->nodes[entry - ACCESS_FIRST_NODE];
		uint64_t place = high >> (64 - ACCESS_STRIDE);
		high = high << ACCESS_STRIDE | low >> (64 - ACCESS_STRIDE);
		low <<= ACCESS_STRIDE;
		if ((node->has_node >> place & 1) == 0)
			return (node->allows >> place & 1) != 0;
		uint64_t before = node->has_node & ((1ull << place) - 1);
		entry = node->first_node + (uint32_t)__builtin_popcountll(before);
	}
	return entry != 0;
}

// Where the way of an address begins.
static inline const uint32_t *access_list_root(const struct access_list *l, uint64_t high)
{
	return &l->roots[high >> (64 - l->root_bits)];
}

static inline bool access_list_allows4(const struct access_list *l, be32 src)
{
	uint64_t high = (uint64_t)be32_to(src) << 32;
	return access_list_descend(l, *access_list_root(l, high), high << l->root_bits, 0);
}

static inline bool access_list_allows6(const struct access_list *l, const uint8_t src[16])
{
	uint64_t high = __builtin_bswap64(load64(src));
	uint64_t low = __builtin_bswap64(load64(src + 8));
	uint32_t n = l->root_bits;
	return access_list_descend(l, *access_list_root(l, high), high << n | low >> (64 - n), low << n);
}
