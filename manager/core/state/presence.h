// What a VIP's history tells nodes about the DIPs that have a running VM, from SCHEMA_OWNERS on. Nodes cannot see that for themselves.
//
//   weight    the most DIPs of one list that are attached for this VIP with their port open. Drains and health do not lower it: an
//             overload may be what fails the probes. A VIP may have a history for its weight alone
//   keepers   DIPs of endpoints by client against which nothing is said but a drain. Nobody probes a DIP that an endpoint no longer lists,
//             so it stays a keeper only if it was one. From SCHEMA_CLUSTERS on, the endpoint must also have no probe: a silent connection
//             would otherwise tie its client to a server whose failure nobody sees
//
// Pure and deterministic. Cost: the VIP's `snat` list, and the members of its generations by client.
#pragma once

#include "manager/core/state/addr_list.h"
#include "manager/core/state/cluster_state.h"
#include "manager/core/state/generations.h"

// Completes what generations_next made, while the store still has the history before. *history may be NULL before and after.
// ERR_NO_MEMORY: it is destroyed.
NODISCARD int presence_complete(const struct store *store, const struct vip_config *vip,
                                const struct endpoint_verdict *verdicts, struct vip_history **history);

// Appends the VIPs for which a change of this object may change the result. ERR_NO_MEMORY.
NODISCARD int presence_list_vips(const struct cluster_state *s, const struct object_key *key, struct addr_list *vips);
