// Asks a manager each second whether the cluster has a leader. It needs no worker, so the answer is current when they are all busy.
//
// Threads: the loop's.
#pragma once

#include "common/io/rpc/manager_link.h"
#include "manager/clients/gateway/work/workers.h"

// It starts zeroed.
struct leader_watch {
	uv_loop_t *loop;
	struct manager_link *link;
	bool is_asking;
	bool has_leader;
	uint64_t asked_ms;
	uint64_t seen_ms; // when it last had one, or began
	struct error why; // it has none
};

// Starts the watch, or reconnects one that is running. After a failure the old link stays.
NODISCARD int leader_watch_start(struct leader_watch *w, uv_loop_t *loop, const struct workers_link *to,
                                 struct error *err);
// Sends the next query to a manager, if one is due.
void leader_watch_on_tick(struct leader_watch *w);
void leader_watch_stop(struct leader_watch *w);

// Returns true if the last query has found no leader. Unlike !has_leader, this is false before the first answer.
static inline bool leader_watch_is_leaderless(const struct leader_watch *w)
{
	return !w->has_leader && w->why.code != 0;
}
