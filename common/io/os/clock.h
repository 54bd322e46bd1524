// The machine's clocks as numbers. Pure code is given them by its caller.
#pragma once

#include <stdint.h>
#include <time.h>

// Returns the time of `clock` in microseconds. CLOCK_REALTIME counts from 1970.
static inline uint64_t clock_us(clockid_t clock)
{
	struct timespec t;
	clock_gettime(clock, &t);
	return (uint64_t)t.tv_sec * 1000000 + (uint64_t)t.tv_nsec / 1000;
}

static inline uint64_t clock_ms(clockid_t clock)
{
	return clock_us(clock) / 1000;
}

static inline void clock_sleep(uint64_t ms)
{
	nanosleep(&(struct timespec){ .tv_sec = (time_t)(ms / 1000), .tv_nsec = (long)(ms % 1000) * 1000000 }, nullptr);
}
