// Keeps the process's trusted time (common/tls/trusted_time.h) at the site's time. It reads the machine's wall clock
// twice a second, and the other managers' clocks every two seconds. It stores nothing, so after a restart a manager
// believes its machine's clock unless the others contradict it.
//
// Threads: the loop's.
#pragma once

#include "manager/core/clock/site_clock.h"
#include "manager/io/manager_poll.h"
#include "manager/io/old_managers.h"

struct clock_watch {
	struct site_clock clock;
	uint64_t own_id;
	struct lineage members;
	struct manager_poll *poll; // NULL: the watch does not run
	struct old_managers old_managers; // among those that have answered
	uv_timer_t timer;
	bool is_starting;
	bool is_wall_clock_wrong; // as it was last logged
};

// Starts the watch, and runs the loop for at most a second, until the time is confirmed or the other members have
// answered. Call it before anything is signed or stamped. Returns ERR_NO_MEMORY if out of memory.
NODISCARD int clock_watch_start(struct clock_watch *w, uv_loop_t *loop, struct credentials *credentials,
                                uint64_t own_id, const struct lineage *members, struct error *err);

// Sets the managers whose clocks count, and drops the readings of all others.
void clock_watch_set_members(struct clock_watch *w, const struct lineage *members);

// Appends the wall clock, the steady clock and the site's time to a manager's counters.
void clock_watch_fill(const struct clock_watch *w, struct counter *counters, uint32_t *n);
// Reads the steady clock of a starting manager from its request, unless the site's time is confirmed already.
void clock_watch_on_sender(struct clock_watch *w, const struct certificate *shown, const struct cluster_reply *sender);

// Stops the watch, if it runs. The trusted time keeps its last offset.
void clock_watch_stop(struct clock_watch *w);
