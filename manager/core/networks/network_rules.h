// What a command may do to networks and their blocks (docs/internals/network-state.md).
//
//   put      a subnet keeps its block, and a new one gets the lowest free block. A subnet cannot be resized, and goes
//            only when no member or VIP uses it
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

// Checks a put or a deletion, and gives a put its blocks. `is_by_tenant`: the default quotas apply.
NODISCARD int network_rules_check(const struct network_facts *f, struct change *c, bool is_by_tenant,
                                  struct error *err);

// The rests that begin if the store's network is replaced by `c`. Returns their number.
uint32_t network_rules_list_freed(const struct store *store, const struct change *c,
                                  struct block_rest ret_rests[LIMIT_SUBNETS]);

// Appends the deletions of the rests that are over once all muxes and hosts have acknowledged `version`, at most
// RESTS_ENDED_PER_COMMAND. ERR_NO_MEMORY.
NODISCARD int network_rules_list_rested(const struct store *store, uint64_t version, struct change_list *changes);
