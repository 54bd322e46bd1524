// A backup on its way to become the cluster's state: init, take each object, complete, commit.
//
// All steps but the last need nothing of the cluster but its schema, so another thread can do them. They fail only if
// out of memory.
#pragma once

#include "common/model/lineage.h"
#include "manager/core/state/cluster_state.h"

#define ADOPTION_MAX_BYTES (1024u << 20) // of a backup
#define ADOPTION_MAX_BYTES_BEFORE_SCALE (256u << 20)

struct adoption {
	struct cluster_state state; // without managers
	uint32_t schema; // of the backup
	bool has_cluster;
	struct lineage former; // has only the backup's managers
	struct error problem; // of the first object that cannot be used
};

// Starts the adoption of a backup. The caller must call adoption_fini, even after a failure.
NODISCARD int adoption_init(struct adoption *a, uint32_t backup_schema, uint32_t cluster_schema);
void adoption_fini(struct adoption *a);

// Adds one object of the backup to the new state, and moves out of *object the data that it keeps.
NODISCARD int adoption_take(struct adoption *a, struct change *object);
// Adds the backup's remaining parts, such as leases, events and versions, to the new state. It moves out of *rest the
// data that it keeps.
NODISCARD int adoption_complete(struct adoption *a, struct state_snapshot *rest);

// Replaces *s with the backup's objects, leases, events and versions, but keeps the present managers. The backup may
// come from this cluster or from one that no longer exists. Versions continue above any that a node can have seen of
// either, so that no mux or agent applies a delta to its old state.
// Returns ERR_CONFLICT if *s has VIPs already or an older schema than the backup, ERR_INVALID if the backup contains no
// cluster, and ERR_NO_MEMORY as cluster_state_apply does.
NODISCARD int adoption_commit(struct adoption *a, struct cluster_state *s, uint64_t now_ms, struct error *err);

// Checks that a backup may be restored into this state. Returns ERR_CONFLICT if the state has VIPs.
NODISCARD int cluster_state_check_adopts(const struct cluster_state *s, struct error *err);
