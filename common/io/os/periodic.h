// Periodic timers that wake their thread together. An idle program spends most of its CPU time on waking up.
//
// Each timer drifts towards the multiples of its period on the loop's clock, where the segment's hellos are due, too.
// It waits for at most one period, and for at least nine tenths of it. Threads: that of the loop.
#pragma once

#include <uv.h>

// Returns the delay until a timer's next run: one period, less up to a tenth, to approach a multiple of the period.
static inline uint64_t periodic_delay_ms(uint64_t now_ms, uint64_t period_ms)
{
	const uint64_t late_ms = now_ms % period_ms;
	return period_ms - (late_ms < period_ms / 10 ? late_ms : period_ms / 10);
}

// Schedules one call of `callback`, which must schedule the next one itself.
static inline void periodic_schedule(uv_timer_t *timer, uv_timer_cb callback, uint64_t period_ms)
{
	uv_timer_start(timer, callback, periodic_delay_ms(uv_now(timer->loop), period_ms), 0);
}
