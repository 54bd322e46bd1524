// Weighted max-min fairness: how much of a capacity each of several demands may have.
//
// There is one level, such that each demand gets level x weight, or what it asks for when that is less, and together they get the
// capacity. So nobody who asks for less than its share loses anything, what it leaves goes to the others by weight, and a demand
// gains nothing by asking for more (Bertsekas and Gallager, Data Networks, section 6.5.2).
// Cost: one pass over the demands for each round, and at most some 30 rounds, whatever they are: Newton's method on a concave
// function that consists of lines; a round halves the rest of the capacity or the weight that is left (Radzik 1992, lemma 3.2).
#pragma once

#include <stdint.h>

#define FAIR_SHARE_SHIFT 16 // a level of 1 << 16 is one packet for a weight of 1
#define FAIR_SHARE_UNLIMITED UINT64_MAX // all get what they ask for

struct fair_demand {
	uint32_t weight; // from 1
	uint32_t n; // packets
};

// The level for n demands; capacity and each demand below 2^32 packets, weights together below 2^32.
uint64_t fair_share_level(const struct fair_demand *demands, uint32_t n, uint64_t capacity);

#define FAIR_SHARE_BURST_US 100000 // what was not used for so long may come at once

// The share of this weight, at a level other than FAIR_SHARE_UNLIMITED.
static inline uint64_t fair_share_pps(uint64_t level, uint32_t weight)
{
	return (level * weight >> FAIR_SHARE_SHIFT) + 1;
}
