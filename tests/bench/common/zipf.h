// Ranks as popular as Zipf's law says: the k-th of n in proportion to 1 / k^s. Without a table, which would compete for the cache.
// Source: Hörmann and Derflinger, Rejection-inversion to generate variates from monotone discrete distributions (1996).
#pragma once

#include <stdint.h>

struct zipf {
	uint32_t n;
	double s;
	double area_first; // under the curve up to the first rank, less its own part,
	double area_last; // and up to the end of the last one
};

void zipf_init(struct zipf *z, uint32_t n, double s);

// A rank from 0 to n - 1. `next` gives random numbers.
uint32_t zipf_draw(const struct zipf *z, uint64_t (*next)(void *), void *arg);
