// Which priorities of an endpoint's backends serve (docs/internals/priorities.md).
//
// The leader and each mux count the eligible backends from their own facts, and both choose here. The backends outside
// that choice get FLAW_BACKUP in the table of ranks (backend_rank.h). Pure.
#pragma once

#include "common/model/history.h"
#include "common/model/limits.h"
#include "common/model/vip.h"

struct priority_counts {
	uint16_t n_eligible[LIMIT_PRIORITY + 1];
};

struct priority_choice {
	uint8_t first; // this priority serves, and the endpoint fails open to it
	uint8_t last; // eligible backends up to this priority serve beside it; 0: the first one has enough
};

// Chooses the priorities that serve. `kept` is the result of priorities_find_kept.
struct priority_choice priorities_choose(const struct endpoint *e, const struct priority_counts *counts, uint8_t kept);

// Returns the priority that keeps the endpoint while it can: 1, or with manual failback the best one that has been
// serving. The history `h` belongs to the endpoint's version `old`. Both may be NULL.
uint8_t priorities_find_kept(const struct vip_config *vip, const struct endpoint *e, const struct endpoint *old,
                             const struct endpoint_history *h);

// Returns the priorities that serve by the leader's last decision, as a bit for each. `h` may be NULL.
uint64_t priorities_find_serving(const struct endpoint *e, const struct endpoint_history *h);

// Returns the priority of a whole address, as muxes see it: the best one among its serving instances, or else among
// all. A removed backend has priority 1. `h` may be NULL.
uint8_t priorities_of_address(const struct endpoint *e, const struct endpoint_history *h, const struct ip_addr *dip);

// Returns true if a backend of this priority is outside the set of those that serve. An empty set outranks nobody.
static inline bool priorities_outrank(uint64_t serving, uint8_t priority)
{
	return serving != 0 && (serving >> priority & 1) == 0;
}

// Returns true if agents fence the backends outside the serving priorities: they close their connections, and admit no
// new ones.
bool priorities_are_fenced(const struct vip_config *vip, const struct endpoint *e);
