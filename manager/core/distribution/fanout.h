// Tells the leader which topics have changed, and so which agents to look at.
//
// A topic with more than FANOUT_WIDE_HOSTS followers is wide. A change of one goes out at once if things were quiet. After that, changes of wide
// topics are gathered for FANOUT_HOST_US for each host that was told, and for FANOUT_PAUSE_MAX_US at most. VIPs and TOPIC_CLUSTER are never
// gathered: muxes act on their changes at once, and agents must not lag behind them.
//
// Pure. Valid until the state is restored. Cost: O(1) for each entry of the ring.
#pragma once

#include "common/base/mono.h"
#include "manager/core/state/cluster_state.h"

#define FANOUT_WIDE_HOSTS 256
#define FANOUT_HOST_US 250
#define FANOUT_PAUSE_MAX_US 2000000

struct fanout {
	uint32_t n_old_agents; // the caller keeps it: those that follow TOPIC_COVERED_HOSTS
	uint64_t seq; // of the last entry that was looked at
	uint64_t held_seq; // of the first one that is being gathered; 0: none
	uint64_t version; // all topics that changed up to this version were returned
	uint64_t pause_us;
	struct mono_time held_until;
};

// Begins at the present version.
struct fanout fanout_begin(const struct cluster_state *s);

// The next topic whose followers are due; a TOPIC_HOST stands for that host. NULL: none for now.
const struct topic *fanout_next(struct fanout *f, const struct cluster_state *s, struct mono_time now);

// How many hosts the topic concerns, and, unless topic_is_for_all, the name of each.
uint32_t fanout_n_hosts(const struct fanout *f, const struct cluster_state *s, const struct topic *t);

static inline const char *fanout_host(const struct topic *t, uint32_t i)
{
	return t->id.kind == TOPIC_HOST ? t->id.name : t->followers.items[i]->host->id.name;
}
