// The part of the flow cache's memory (layout.h) that only a mux has.
#pragma once

#include "common/cache/layout.h"

enum { CACHE_SAMPLES = 256 };

// The addresses of a packet that the filters have forwarded or dropped.
struct cache_sample {
	uint64_t src[2];
	uint64_t dst[2];
	uint64_t check; // the worker may read a sample while it is being overwritten
};

static inline uint64_t cache_sample_check(const struct cache_sample *s, uint32_t number)
{
	return (((s->src[0] * 3 + s->src[1]) * 3 + s->dst[0]) * 3 + s->dst[1]) ^ ~number;
}

// The filters on one CPU write it, but for `sample_gap`.
struct cache_cpu {
	_Alignas(64) uint64_t random;
	uint32_t sample_gap; // one in so many packets becomes a sample
	uint32_t n_samples; // it wraps around, and the newest sample replaces the oldest
	struct cache_sample samples[CACHE_SAMPLES];
};
