// Turns the chart's value `announce` into a pool's advertisements. Fuzz target: tests/fuzz/kube_announce.
//
// An entry is an advertisement as in a pool's document, with Kubernetes' selectors in the place of three fields:
//
//   node_selectors      gives `muxes`. An entry that selects no mux gives nothing
//   service_selectors   gives `selector`, in one advertisement for each
//   preferred_nodes     gives `weight`, in a further advertisement for each {weight, preference}
#pragma once

#include "common/model/limits.h"
#include "common/model/pools/pool.h"
#include "manager/clients/kubernetes/decode/selector.h"

struct kube_mux {
	const char *name;
	const struct kube_labels *labels; // of its Node
};

struct kube_muxes {
	uint32_t n;
	struct kube_mux items[LIMIT_MUXES];
};

// Gives advertisements to a pool that has none: at least one, if only by "none". The caller releases them with
// pool_announce_record, also after a failure. Only the limits of a whole pool depend on the muxes.
NODISCARD int kube_announce_resolve(const json_t *entries, const struct kube_muxes *muxes, struct pool *pool,
                                    struct error *err);

// Returns true if an entry selects or prefers a node with these labels. An entry for all nodes does not count.
bool kube_announce_selects(const json_t *entries, const struct kube_labels *node);
