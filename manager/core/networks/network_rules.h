// What a command may do to networks and their blocks (docs/internals/network-state.md).
//
//   put      a subnet keeps its block, and a new one gets the block that has been free longest. A subnet cannot be
//            resized, and goes only when no member or VIP uses it
//   delete   only when no member or VIP uses the network
//   rest     a freed block rests until every mux and host has acknowledged that. One that is cut off could otherwise
//            speak in the next owner's network
//   restore  a backup lacks the blocks that were given out after it, so all free ones rest likewise. One rest, whose
//            block is all 0, stands for them
//
// Cost: the network's VIPs if it loses a subnet, and the tenant's networks if a quota applies.
#pragma once

#include "manager/core/networks/network_facts.h"

#define LIMIT_RESTING_BLOCKS (LIMIT_NETWORKS * LIMIT_SUBNETS) // beyond it, no new block is given out
#define RESTS_ENDED_PER_COMMAND 4096
#define IDLE_BLOCKS_MAX 4096 // beyond it, the oldest one counts as never used

// Checks a put or a deletion of a network. The new subnets of a put get blocks without a length. The default quotas
// apply if `is_by_tenant` is set.
NODISCARD int network_rules_check(const struct network_facts *f, struct change *c, bool is_by_tenant,
                                  struct error *err);

// Lists the rests of the blocks that change `c` frees in the stored network, and returns their number.
uint32_t network_rules_list_freed(const struct store *store, const struct change *c,
                                  struct block_rest ret_rests[LIMIT_SUBNETS]);

// Gives the network's i-th subnet the lowest block that is neither used, resting nor idle.
// Fails with ERR_CONFLICT or ERR_LIMIT.
NODISCARD int network_rules_allocate(const struct network_facts *f, struct network *network, uint32_t i,
                                     struct error *err);

// Returns the number of resting blocks, without the idle ones.
uint32_t network_rules_count_resting(const struct network_facts *f);
// Returns the oldest idle block of this family, or NULL if none is idle.
const struct block_rest *network_rules_find_oldest_idle(const struct network_facts *f, bool is_v4);

// The versions of the state that a mux or a host may hold.
struct held_versions {
	uint64_t acknowledged;
	uint64_t latest; // it cannot have been sent a later one
};

// Returns true if one of these n nodes may hold a version from `first` on and before `end`.
bool held_versions_may_be_between(const struct held_versions *nodes, uint32_t n, uint64_t first, uint64_t end);

// Appends the deletions of the rests whose blocks none of these n nodes can know as used, at most
// RESTS_ENDED_PER_COMMAND. Returns ERR_NO_MEMORY if out of memory.
NODISCARD int network_rules_list_rested(const struct store *store, const struct held_versions *nodes, uint32_t n,
                                        struct change_list *changes);
