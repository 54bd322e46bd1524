// Whether the managers can do without the one on a server that is about to reboot. Pure.
#pragma once

#include "manager/clients/rpc/cluster_view.h"

enum quorum_step {
	QUORUM_SPARES, // the others go on without it
	QUORUM_TRANSFER, // they do once another one leads
	QUORUM_YIELD, // they do once its vote has moved (manager/core/machines/drained_server.h)
	QUORUM_NEEDS, // no change is possible while it is away
};

// Returns the step that the managers need in order to work without manager `id`, which is 0 for a server without a
// manager. `state` must contain the managers and the muxes. With QUORUM_TRANSFER, *ret_heir is the manager that should
// lead next.
enum quorum_step server_quorum_step(const struct store *state, const struct cluster_view *view, uint64_t id,
                                    uint64_t *ret_heir);

// Returns the view of manager `id`, or NULL if that manager is not a member.
const struct replica_view *server_quorum_member(const struct cluster_view *view, uint64_t id);
