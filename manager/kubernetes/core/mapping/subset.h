// Chooses a bounded number of nodes for an endpoint.
//
// The present nodes stay, because each change costs a command and a generation. Free places go to ready nodes by rendezvous hashing, which spreads
// Services evenly. Probes deal with a few dead nodes. Ready nodes replace the unready ones only when the subset has no ready node, or when most of
// it is unready while most of the cluster is not. After an outage of all nodes, Services thus do not all move to the first ones that return.
//
// An unready node enters only if no node is ready. It may have no kube-proxy yet, and would get connections until its first probe.
//
// Cost: limit * log n if the present nodes will do, else n log n.
#pragma once

#include "manager/kubernetes/core/mapping/node_set.h"

// Fills e->dips with up to `limit` candidates, without their ports. `present` may be NULL. ERR_NO_MEMORY.
NODISCARD int kube_subset_choose(const struct kube_candidates *from, uint32_t limit, const struct endpoint *present,
                                 uint64_t seed, struct endpoint *e);
