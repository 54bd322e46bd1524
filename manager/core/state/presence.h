// The part of a VIP's history that reports to nodes which DIPs have a running VM. Nodes cannot
// see that for themselves.
//
//   weight    the most DIPs of one list that are attached for this VIP with their port open. Drains and health do not lower it: an
//             overload may be what fails the probes. A VIP may have a history for its weight alone
//   keepers   DIPs of endpoints by client against which nothing is said but a drain. Nobody probes a DIP that an endpoint no longer lists,
//             so it stays a keeper only if it was one. The endpoint must also have no probe: a silent connection
//             would otherwise tie its client to a server whose failure nobody sees. A DIP outside the serving
//             priorities is none
//   wanted    the servers' own addresses that are attached and not drained. Muxes get no
//             drains, and would otherwise not know whether a server that reports to serve may get clients
//
// Pure and deterministic. Cost: the VIP's `snat` list, and the members of its generations by client.
#pragma once

#include "manager/core/state/addr_list.h"
#include "manager/core/state/cluster_state.h"
#include "manager/core/state/generations.h"

// Adds the weight and the keepers to the history that generations_next made. The store must still have the previous
// history. *history may be NULL before and after the call.
// Returns ERR_NO_MEMORY if out of memory, and *history is then destroyed.
NODISCARD int presence_complete(const struct store *store, const struct vip_config *vip,
                                const struct endpoint_verdict *verdicts, struct vip_history **history);

// Appends the VIPs whose weight or keepers may depend on the object with this key.
// Returns ERR_NO_MEMORY if out of memory.
NODISCARD int presence_list_vips(const struct cluster_state *s, const struct object_key *key, struct addr_list *vips);
