// Decides which job gets a free worker, so that neither one caller nor slow operations can occupy them all.
//
// Each caller has a lane. A lane gets at most half of the workers. Slow jobs get at most half, and those of one lane a quarter. The lane
// with the fewest running jobs goes first, and among equals the one that has waited longest for its turn.
// Pure. Cost: O(lanes with waiting jobs) a decision.
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/queue.h>

struct ticket {
	struct lane *lane;
	bool is_slow;
	uint64_t queued_ms;
	TAILQ_ENTRY(ticket) link;
};

// A zeroed one is ready for use.
struct lane {
	uint32_t n_waiting;
	uint32_t n_running;
	uint32_t n_slow; // of the running ones
	TAILQ_HEAD(, ticket) waiting[2]; // by is_slow
	TAILQ_ENTRY(lane) link;
};

struct scheduler {
	uint32_t n_workers; // at least 4
	uint32_t n_waiting;
	uint32_t n_running;
	uint32_t n_slow;
	TAILQ_HEAD(, lane) lanes; // those with waiting jobs
};

void scheduler_init(struct scheduler *s, uint32_t n_workers);
void scheduler_add(struct scheduler *s, struct ticket *t);

// The job counts as running until scheduler_finish. NULL: none may start now.
struct ticket *scheduler_start_next(struct scheduler *s);
void scheduler_finish(struct scheduler *s, const struct ticket *t);

// Removes a job that was queued before this time. NULL: there is none.
struct ticket *scheduler_remove_older(struct scheduler *s, uint64_t time_ms);
