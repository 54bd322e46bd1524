// The one query that an agent may send: the addresses that involve its host. Unlike its subscription, the answer has
// stopped VMs, too, which the agent needs to follow an orchestrator's list (common/model/objects/vm_list.h).
#pragma once

#include "common/model/objects/query.h"
#include "manager/core/state/cluster_state.h"

static inline bool host_vms_is_own_query(const struct identity *who, const struct query *q)
{
	return who->role == IDENTITY_AGENT && q->kind == OBJECT_DIP && q->by == QUERY_HOST &&
	       strcmp(q->name, who->name) == 0;
}

// Appends the host's addresses and the networks that they are in. Returns ERR_NO_MEMORY if out of memory.
NODISCARD int host_vms_list(const struct cluster_state *s, const char *host, struct change_list *objects);
