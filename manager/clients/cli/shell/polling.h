// Asking the managers again until something is so: the pauses grow, and end with the time that there is.
#pragma once

#include "common/io/os/clock.h"

struct polling {
	uint64_t pause_ms; // the next one
	uint64_t longest_ms;
	uint64_t limit_ms; // 0: none
	uint64_t began_ms;
};

static inline struct polling polling_begin(uint64_t first_ms, uint64_t longest_ms, uint64_t limit_ms)
{
	return (struct polling){ first_ms, longest_ms, limit_ms, clock_ms(CLOCK_MONOTONIC) };
}

static inline uint64_t polling_left_ms(const struct polling *p)
{
	const uint64_t passed_ms = clock_ms(CLOCK_MONOTONIC) - p->began_ms;
	if (p->limit_ms == 0)
		return UINT64_MAX;
	return passed_ms < p->limit_ms ? p->limit_ms - passed_ms : 0;
}

// Sleeps until the next attempt, and doubles the pause up to its maximum. Returns false without sleeping if the time
// limit has passed.
static inline bool polling_pause(struct polling *p)
{
	const uint64_t left_ms = polling_left_ms(p);
	if (left_ms == 0)
		return false;
	clock_sleep(p->pause_ms < left_ms ? p->pause_ms : left_ms);
	p->pause_ms = p->pause_ms * 2 < p->longest_ms ? p->pause_ms * 2 : p->longest_ms;
	return true;
}
