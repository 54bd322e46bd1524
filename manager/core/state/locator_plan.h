// Decides what the leader proposes about locators: the next stage of the members that change over, and the end of
// rests. Both wait for the acknowledgements of hosts and muxes (docs/internals/locators.md).
//
// Pure. Cost: each call looks at LOCATOR_PLAN_SLICE DIPs and as many rests, and goes on where the last call stopped.
#pragma once

#include "manager/core/networks/network_rules.h"
#include "manager/core/state/state_index.h"

#define LOCATOR_PLAN_SLICE 5000
#define LOCATOR_STEPS_PER_COMMAND 1000 // and as many ends of rests
#define LOCATOR_PAUSE_CALLS 2

// What the nodes have acknowledged.
struct locator_acks {
	uint64_t (*of_host)(const char *host, const void *user); // 0: it is away
	const void *user;
	uint64_t of_muxes; // the least version of those that are connected; 0: none is
	const struct held_versions *nodes; // of all hosts and muxes, also those that are away
	uint32_t n_nodes;
	const char *const *hosts; // the name of each of `nodes` that is a host, or NULL. Without it, all count as muxes
};

// All 0 is a plan that has not begun. It belongs to one leader.
struct locator_plan {
	uint64_t versions[LOCATOR_PAUSE_CALLS]; // of the store at the last calls, the oldest first
	uint32_t next_dip;
	uint32_t next_rest;
	uint32_t n_routed_so_far;
	uint32_t n_routed; // members that had a route of their own in the last complete pass
};

// Returns true if locator_plan_next may have anything to do.
bool locator_plan_is_needed(const struct store *store, const struct state_index *index);

// Appends the changes that are due. Call it once a second, and not while its last changes wait for their commit. No
// step follows another before LOCATOR_PAUSE_CALLS calls have passed, which gives routes and packets time to arrive.
// Fails with ERR_NO_MEMORY.
NODISCARD int locator_plan_next(struct locator_plan *plan, const struct store *store, const struct state_index *index,
                                const struct locator_acks *acks, struct change_list *changes);
