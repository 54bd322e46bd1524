// A clock from the CPU's counter, which is cheaper to read than clock_gettime. Only its differences have a meaning.
#pragma once

#include <rte_cycles.h>

#include "common/base/mono.h"

// An arm64 counter may run at 19.2 MHz, so whole ticks a microsecond would be too coarse.
struct tick_clock {
	uint64_t us_per_tick; // times 2^64
};

// Returns a clock that is scaled to the frequency of the CPU's counter. Call it after the EAL has started.
static inline struct tick_clock tick_clock_make(void)
{
	return (struct tick_clock){ (uint64_t)(((unsigned __int128)1000000 << 64) / rte_get_tsc_hz()) };
}

static inline struct mono_time tick_clock_read(struct tick_clock clock)
{
	return mono_from_us((uint64_t)((unsigned __int128)rte_rdtsc() * clock.us_per_tick >> 64));
}
