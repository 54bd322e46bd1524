// A backup on its way to become the cluster's state: init, take each object, complete, commit.
//
// All steps but the last need nothing of the cluster but its schema, so another thread can do them. They fail only for want of memory.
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

// The adoption is the caller's to finish, also after a failure.
NODISCARD int adoption_init(struct adoption *a, uint32_t backup_schema, uint32_t cluster_schema);
void adoption_fini(struct adoption *a);

// These move out what they keep.
NODISCARD int adoption_take(struct adoption *a, struct change *object);
NODISCARD int adoption_complete(struct adoption *a, struct state_snapshot *rest);

// *s becomes what the backup holds, of this cluster or of another one that is no more: its objects, leases, events and versions, but the
// managers of now. Versions go on above all that anybody can have seen of either, so that no mux or agent takes a delta to what it holds.
// ERR_CONFLICT: there are VIPs here already; ERR_INVALID: it is of no cluster; ERR_NO_MEMORY as with cluster_state_apply.
NODISCARD int adoption_commit(struct adoption *a, struct cluster_state *s, uint64_t now_ms, struct error *err);

// ERR_CONFLICT: not this state, since there are VIPs.
NODISCARD int cluster_state_check_adopts(const struct cluster_state *s, struct error *err);
