// The addresses that a pool of the chart has while Services still use those of earlier values. Pure.
#pragma once

#include "common/model/pools/pool.h"

struct pool_ranges {
	uint32_t n;
	struct addr_range items[LIMIT_POOL_RANGES]; // in any order
	bool has_overflowed; // a change was left out for lack of room
};

bool pool_ranges_overlap(const struct pool_ranges *r, const struct addr_range *range);
void pool_ranges_append(struct pool_ranges *r, struct addr_range range);

// Adds one address, and returns false if the pool has it already. Consecutive addresses that are added in ascending
// order share a range.
bool pool_ranges_add(struct pool_ranges *r, const struct ip_addr *addr);
void pool_ranges_remove(struct pool_ranges *r, const struct ip_addr *addr);
