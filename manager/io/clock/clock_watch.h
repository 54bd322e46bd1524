// Keeps the process's trusted time (common/tls/trusted_time.h) at the site's time. It reads the machine's wall clock
// twice a second, and the other managers' clocks every two seconds. It stores nothing, so after a restart a manager
// believes its machine's clock unless the others contradict it.
//
// Threads: the loop's.
#pragma once

#include "manager/core/clock/site_clock.h"
#include "manager/io/manager_poll.h"

struct clock_watch {
	struct site_clock clock;
	uint64_t own_id;
	struct lineage members;
	struct manager_poll *poll; // NULL: the watch does not run
	uv_timer_t timer;
	bool is_starting;
	bool is_wall_clock_wrong; // as it was last logged
};

// Runs the loop until the other members have had their say, for at most a second. Call it before anything is signed or
// stamped. ERR_NO_MEMORY.
NODISCARD int clock_watch_start(struct clock_watch *w, uv_loop_t *loop, struct credentials *credentials,
                                uint64_t own_id, const struct lineage *members, struct error *err);

// Only the clocks of these managers count.
void clock_watch_set_members(struct clock_watch *w, const struct lineage *members);

// Appends the three clocks to a manager's counters, and reads them from the request of a manager that is starting.
void clock_watch_fill(const struct clock_watch *w, struct counter *counters, uint32_t *n);
void clock_watch_on_sender(struct clock_watch *w, const struct certificate *shown, const struct cluster_reply *sender);

// The trusted time keeps its last offset. A watch that does not run is fine.
void clock_watch_stop(struct clock_watch *w);
