// Reports to the leader which topics have changed, and so which agents to look at.
//
// A topic with more than FANOUT_WIDE_HOSTS followers is wide. A change of one goes out at once if things were quiet.
// After that, changes of wide topics are gathered for FANOUT_HOST_US for each host that was notified, and for
// FANOUT_PAUSE_MAX_US at most. VIPs and TOPIC_CLUSTER are never gathered: muxes act on their changes at once, and
// agents must not lag behind them. Nor is the new locator of a shared address, since a failover waits for it.
//
// Pure. Valid until the state is restored. Cost: O(1) for each entry of the ring.
#pragma once

#include "common/base/mono.h"
#include "manager/core/state/cluster_state.h"

#define FANOUT_WIDE_HOSTS 256
#define FANOUT_HOST_US 250
#define FANOUT_PAUSE_MAX_US 2000000

struct fanout {
	uint64_t seq; // of the last entry that was looked at
	uint64_t held_seq; // of the first one that is being gathered; 0: none
	uint64_t version; // all topics that changed up to this version were returned
	uint64_t pause_us;
	struct mono_time held_until;
};

// Returns a fanout that starts at the state's present version.
struct fanout fanout_begin(const struct cluster_state *s);

// Returns the next changed topic whose followers are due for an update, or NULL if there is none for now. A TOPIC_HOST
// stands for that host.
const struct topic *fanout_next(struct fanout *f, const struct cluster_state *s, struct mono_time now);

// Returns the number of hosts that the topic concerns.
uint32_t fanout_n_hosts(const struct cluster_state *s, const struct topic *t);

// Returns the name of the i-th host that the topic concerns. Do not call it if topic_is_for_all is true.
static inline const char *fanout_host(const struct topic *t, uint32_t i)
{
	return t->id.kind == TOPIC_HOST ? t->id.name : t->followers.items[i]->host->id.name;
}
