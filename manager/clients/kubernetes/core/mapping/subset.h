// Chooses a bounded number of nodes for an endpoint.
//
// The present nodes stay, because each change costs a command and a generation. Free places are filled by rendezvous
// hashing, which spreads Services evenly. While most nodes are no candidates, hashing alone decides. Otherwise, after
// an outage of all nodes, every Service would keep the first ones that returned.
//
// Cost: limit * log n if the present nodes will do, else n log n.
#pragma once

#include "manager/clients/kubernetes/core/mapping/node_set.h"

// Fills e->dips with up to `limit` candidates, without their ports. `present` may be NULL. Returns 0 or ERR_NO_MEMORY.
NODISCARD int kube_subset_choose(const struct kube_candidates *from, uint32_t limit, const struct endpoint *present,
                                 uint64_t seed, struct endpoint *e);
