// The share of its time that a worker spends in loop iterations that have work. Its CPU time does not show that, since
// it also polls.
// Threads: the worker records its iterations, and any thread reads.
#pragma once

#include <stdatomic.h>

#include "common/base/mono.h"

#define BUSY_PERIOD_US 1000000u

struct busy_time {
	struct mono_time period_began;
	struct mono_time iteration_began;
	uint64_t busy_us;
	_Atomic uint32_t percent; // of the last whole period
};

// Records the start of a loop iteration. `had_work` says whether the previous iteration had work.
static inline void busy_time_note(struct busy_time *b, bool had_work, struct mono_time now)
{
	const uint64_t period_us = mono_elapsed_us(b->period_began, now);
	if (had_work)
		b->busy_us += mono_elapsed_us(b->iteration_began, now);
	b->iteration_began = now;
	if (period_us < BUSY_PERIOD_US)
		return;
	atomic_store_explicit(&b->percent, (uint32_t)(100 * b->busy_us / period_us), memory_order_relaxed);
	b->period_began = now;
	b->busy_us = 0;
}

static inline uint32_t busy_time_percent(const struct busy_time *b)
{
	return atomic_load_explicit(&b->percent, memory_order_relaxed);
}
