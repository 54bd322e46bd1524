// Decides which job gets a free worker, so that no caller can take all workers or all memory, and operators find both.
//
// Workers: each caller has a lane. A lane gets at most half of them. Slow jobs get at most half, and those of one lane a
// quarter. A quarter is reserved for operators, and anonymous callers may use half of that, since an operator is one
// until its token is verified. The lane with the fewest running jobs goes first, and among equals the one that has
// waited longest.
//
// Memory: a job's input is its body and the managers' answers, or what its memory is equivalent to (allowance.h). The
// inputs of the running jobs share a pool, and only one job at a time may be outside it. Operators have their own pool.
//
// Pure. Cost: O(lanes with waiting jobs) a decision.
#pragma once

#include <stddef.h>
#include <stdint.h>
#include <sys/queue.h>

#define SCHEDULER_SMALL_BYTES (16u << 10) // such an input needs no room in the pool
#define SCHEDULER_POOL_BYTES (512u << 10)
#define SCHEDULER_LARGE_WAIT_MS 120000 // that a job with a larger input may wait longer than others

enum lane_class { LANE_OF_OTHERS, LANE_OF_ANONYMOUS, LANE_OF_OPERATOR };

enum job_queue { QUEUE_QUICK, QUEUE_SLOW, QUEUE_LARGE, QUEUE_SILENT, JOB_QUEUES };

struct ticket {
	struct lane *lane;
	bool is_slow;
	bool is_silent; // it makes no answer that waits for its reader
	size_t n_bytes; // of its input, as far as that is known
	uint64_t queued_ms;
	TAILQ_ENTRY(ticket) link;
};

// A zeroed one is ready for use.
struct lane {
	enum lane_class class;
	// While its caller does not read its answers:
	_Atomic bool holds_large; // no job with a large input starts, and no job leaves the pool
	bool holds_all; // only silent jobs start
	uint32_t n_waiting;
	uint32_t n_running;
	uint32_t n_slow; // of the running ones
	TAILQ_HEAD(, ticket) waiting[JOB_QUEUES];
	TAILQ_ENTRY(lane) link;
};

struct input_pool {
	size_t n_bytes;
	const struct ticket *outside;
	uint32_t n_waiting; // large jobs
};

struct scheduler {
	uint32_t n_workers; // at least 4
	uint32_t n_waiting;
	uint32_t n_running;
	uint32_t n_slow;
	uint32_t n_of_operators; // of the running ones
	struct input_pool pools[2]; // of others, and of operators
	TAILQ_HEAD(, lane) lanes; // those with waiting jobs
};

void scheduler_init(struct scheduler *s, uint32_t n_workers);
// Queues a job in its lane.
void scheduler_add(struct scheduler *s, struct ticket *t);

// Dequeues and returns the next job to run, or NULL if no job may start now. The job counts as running until
// scheduler_finish.
struct ticket *scheduler_start_next(struct scheduler *s);
void scheduler_finish(struct scheduler *s, const struct ticket *t);

// Raises the input size of a running job to `n_bytes`. Returns false if there is no room, in which case the job must
// end and be added again.
bool scheduler_grow(struct scheduler *s, struct ticket *t, size_t n_bytes);

// Dequeues and returns a job that was queued before `time_ms`, or NULL if there is none. A job with a large input gets
// another SCHEDULER_LARGE_WAIT_MS.
struct ticket *scheduler_remove_older(struct scheduler *s, uint64_t time_ms);
