// The replicated state of one moment, for work that takes too long for the state's thread: snapshots, backups and digests.
//
// Cost: a pointer for each object, version and SNAT pool, and copies of the events and staged transactions. A view keeps what the state
// replaces meanwhile. Threads: the state's thread makes and ends a view, between commands; any thread may read it.
#pragma once

#include "manager/core/snat/snat_view.h"
#include "manager/core/state/cluster_state.h"

struct state_view {
	struct store store;
	struct snat_view *snat;
	struct vip_versions_view versions;
	struct state_snapshot copied; // all else
};

// Freezes the present state in a view, with the staged transactions if `with_staged` is set.
// Returns ERR_NO_MEMORY if out of memory.
NODISCARD int state_view_init(struct state_view *view, const struct cluster_state *s, bool with_staged);
void state_view_fini(struct state_view *view);

// Moves everything but the objects from the view into *ret_rest. Call it only once for a view.
// Returns ERR_NO_MEMORY if out of memory.
NODISCARD int state_view_take_rest(struct state_view *view, struct state_snapshot *ret_rest);
