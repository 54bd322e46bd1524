// When to check what another program has changed, so that a repair comes within a second and a fight costs little.
//
// A check waits for a short silence, since `ip route flush` goes on until it finds the table empty. After a repair or a failure the next check
// waits for REPAIR_REST_MS. In any case checks get at most a fifth of the time. Pure; times are monotonic.
#pragma once

#include <stdint.h>

#define REPAIR_SILENCE_MS 50
#define REPAIR_WAIT_MAX_MS 400
#define REPAIR_REST_MS 500
#define REPAIR_TROUBLE_MS 1000 // for which a repair shows
#define REPAIR_FIGHT 20 // repairs in a row from which on they are one trouble,
#define REPAIR_PEACE_MS 10000 // which ends after so long without one

struct repair_pace {
	bool is_pending;
	uint32_t n_in_row;
	uint64_t first_change_ms;
	uint64_t rest_until_ms;
	uint64_t last_repair_ms;
};

// Records a change by another program, and returns the milliseconds until the check.
static inline uint64_t repair_pace_on_change(struct repair_pace *p, uint64_t now_ms)
{
	if (!p->is_pending)
		p->first_change_ms = now_ms;
	p->is_pending = true;
	uint64_t due_ms = now_ms + REPAIR_SILENCE_MS;
	if (due_ms > p->first_change_ms + REPAIR_WAIT_MAX_MS)
		due_ms = p->first_change_ms + REPAIR_WAIT_MAX_MS;
	if (due_ms < p->rest_until_ms)
		due_ms = p->rest_until_ms;
	return due_ms > now_ms ? due_ms - now_ms : 0;
}

// Records a finished check that took `cost_ms`, and sets the pause before the next one.
static inline void repair_pace_on_checked(struct repair_pace *p, uint64_t now_ms, uint64_t cost_ms, bool has_written)
{
	p->is_pending = false;
	p->rest_until_ms = now_ms + (has_written && 4 * cost_ms < REPAIR_REST_MS ? REPAIR_REST_MS : 4 * cost_ms);
}

// Counts a repair. Returns true if it is part of a fight with another program: REPAIR_FIGHT or more repairs in a row.
static inline bool repair_pace_on_repair(struct repair_pace *p, uint64_t now_ms)
{
	p->n_in_row = now_ms - p->last_repair_ms < REPAIR_PEACE_MS ? p->n_in_row + 1 : 1;
	p->last_repair_ms = now_ms;
	return p->n_in_row >= REPAIR_FIGHT;
}
