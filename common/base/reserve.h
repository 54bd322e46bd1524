// The last eighth of a table that several tenants fill is its reserve. Only a user that holds less than its part of the
// reserve may take from it. So each user can always have that much, and nothing is ever taken away. Pure.
#pragma once

#include <stdint.h>

// Returns the count at which the reserve begins.
static inline uint32_t reserve_start(uint32_t capacity)
{
	return capacity - capacity / 8;
}

// Returns true if a user may hold `n_wanted` entries in all, although the table is filled up to its reserve. The user
// has one of `n_parts` parts. With fewer than two, there is no reserve.
static inline bool reserve_admits(uint32_t capacity, uint32_t n_wanted, uint32_t n_parts)
{
	return n_parts < 2 || n_wanted <= 1 || n_wanted <= (capacity - reserve_start(capacity)) / n_parts;
}
