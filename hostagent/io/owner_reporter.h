// Runs the scans for moved flows (core/path/explain/moved_scan.h), and sends their reports to the leader.
//
// A worker reads one slice each OWNER_REPORTER_TICK_MS. The timer is stopped while no DIP is an earlier owner.
// Threads: the control thread.
#pragma once

#include <uv.h>

#include "common/io/rpc/manager_link.h"
#include "hostagent/core/path/explain/moved_scan.h"
#include "hostagent/dpdk/data_plane.h"

constexpr uint64_t OWNER_REPORTER_TICK_MS = 1;

struct owner_reporter {
	// The owner sets these, initializes the timer and closes it:
	uv_timer_t timer; // comes first; its data is the owner's
	struct data_plane *dp;
	const struct store *store;
	const char *host;
	const struct addr_handles *handles;
	struct manager_link *const *link; // where the owner keeps its link
	// All 0 at first:
	struct moved_scan scan;
};

// Call it whenever the workers have got the configuration of the store.
void owner_reporter_on_config(struct owner_reporter *r);

// Stops the scans until the next configuration. Call it when the workers' configuration lags behind the store, and at
// the end.
void owner_reporter_stop(struct owner_reporter *r);
