// The memory of one call. A short request can become gigabytes, through prefixes or through the documents that it
// compares, so the gateway meters what an operation really allocates.
//
// A call that is refused memory before it has changed anything fails as a whole, and may run again. After a change it
// always runs to its end. Threads: the worker's during a run, and otherwise the loop's.
#pragma once

#include "common/base/memory_meter.h"
#include "manager/clients/gateway/request/reply.h"
#include "manager/clients/gateway/work/budget.h"
#include "manager/clients/gateway/work/workers.h"

enum shortage {
	SHORTAGE_NONE,
	SHORTAGE_OF_POOL, // the call has to wait for its turn
	SHORTAGE_OF_BUDGET, // connections, bodies and answers leave too little
	SHORTAGE_OF_LIMIT, // the request is too large for its tenant
};

struct allowance {
	struct memory_meter meter; // first
	struct job *job;
	struct budget *budget;
	uint32_t n_tenants; // of a tenant's grant; 0: the caller has another role, and no limit
	size_t n_limit_bytes; // 0 until the quotas have been read
	bool has_closed_connections;
	// Of the current run:
	struct client *client;
	bool is_read; // a read or a dry run
	size_t n_body_bytes;
	size_t n_charged_bytes;
	enum shortage shortage;
	size_t n_wanted_bytes; // at the shortage, in the scheduler's terms
	bool is_cut_short; // memory was refused after a change
};

// Starts to meter the memory of a run. The worker calls this before the run.
void allowance_begin(struct allowance *a, struct client *client, bool is_read);
// Stops metering. The worker calls this after the run.
void allowance_end(struct allowance *a);

// Sets the call's memory limit from the tenant's quotas. The worker calls this after SHORTAGE_OF_LIMIT. Returns true if
// the limit has risen, so that the call should run again.
bool allowance_raise_limit(struct allowance *a);

// Returns the run's charge to the budget. The loop calls this when the run's answer is about to be held in its place.
void allowance_release(struct allowance *a);

// Fills *p with the problem (413 or 503) for a memory shortage that another run would not mend. Returns false.
bool allowance_refuse(const struct allowance *a, struct problem *p);
