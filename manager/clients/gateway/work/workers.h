// Threads that run jobs, each with its own client of the managers. A worker connects for its first job, and then keeps its link alive.
//
// A kind of job counts as slow (scheduler.h) until it has run, and while its runs take more than WORKERS_SLOW_MS on average.
// Threads: the loop's, except for a job's `run`. From submit to on_done nobody else may touch what `run` uses.
#pragma once

#include "manager/clients/rpc/client.h"
#include "manager/clients/gateway/upkeep/upkeep.h"
#include "manager/clients/gateway/work/scheduler.h"

#define WORKERS_SLOW_MS 100

struct workers;

struct job {
	struct ticket ticket; // first. The submitter sets its lane, and may set is_silent and n_bytes
	const void *kind;
	void (*run)(struct job *job, struct client *client);
	// It comes exactly once, and never from within workers_submit. With an error the job has not run.
	void (*on_done)(struct job *job, const struct error *err);
	struct workers *workers;
	uint64_t wall_us;
	uint64_t cpu_us;
};

struct workers_link {
	const char *tls_dir; // borrowed
	struct upkeep_managers managers;
	uint32_t timeout_ms;
};

NODISCARD int workers_create(uv_loop_t *loop, uint32_t n, const struct workers_link *link, struct workers **ret_workers,
                             struct error *err);

// Waits for the running jobs, fails the others, and stops the workers. Accepts NULL.
void workers_destroy(struct workers *all);

// Replaces the link's configuration, so that each worker reconnects before its next job.
void workers_relink(struct workers *w, const struct workers_link *link);

void workers_submit(struct workers *w, struct job *job);

// Raises the input size of a running job by calling scheduler_grow, and returns its result. Call this on the job's
// thread.
bool workers_grow(struct job *job, size_t n_bytes);

// Fails the jobs that were queued before `time_ms` on the loop's clock, and starts the jobs that their lanes no longer
// hold back.
void workers_expire(struct workers *w, uint64_t time_ms);

const struct scheduler *workers_scheduler(const struct workers *w);
