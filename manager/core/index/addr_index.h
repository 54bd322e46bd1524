// From a 64-bit key to a sorted set of addresses: "which VIPs hold this DIP", "which DIPs are attached on this host".
//
// A key is a hash (addr_index_key_*): two things may share one, so that whoever reads a set looks its members up and checks.
// Cost: O(log n) whatever the size of a set, and about 45 bytes a pair. Grows without limit; the rules of the state bound it.
// All 0 is an empty index. Threads: one owner. An address that was looked up is valid until it is removed.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "common/base/paged_array.h"
#include "common/model/ip_addr.h"

struct addr_pair {
	uint64_t key;
	struct ip_addr addr;
};

struct addr_index {
	struct paged_array pairs; // by key, then by address
};

void addr_index_init(struct addr_index *x);
void addr_index_fini(struct addr_index *x);

// Inserting what is there and removing what is not are fine. ERR_NO_MEMORY changes nothing.
NODISCARD int addr_index_insert(struct addr_index *x, uint64_t key, const struct ip_addr *addr);
void addr_index_remove(struct addr_index *x, uint64_t key, const struct ip_addr *addr);

// The i-th address of the key's set, ascending from 0; NULL after the last.
const struct ip_addr *addr_index_at(const struct addr_index *x, uint64_t key, uint32_t i);

bool addr_index_has(const struct addr_index *x, uint64_t key, const struct ip_addr *addr);

// The size of the key's set, and how many of its addresses are below this one.
uint32_t addr_index_count(const struct addr_index *x, uint64_t key);
uint32_t addr_index_rank(const struct addr_index *x, uint64_t key, const struct ip_addr *addr);

// The i-th pair of all; NULL after the last.
const struct addr_pair *addr_index_pair(const struct addr_index *x, uint32_t i);

uint64_t addr_index_key_of_addr(const struct ip_addr *addr);
uint64_t addr_index_key_of_name(const char *name);

static inline uint32_t addr_index_size(const struct addr_index *x)
{
	return x->pairs.n;
}
