// Remembers when the agent lost track of a DIP's TCP connections. The VM may still have them, so the DIP must stay in
// the owner histories for drain_s, and its next packet can then restore a flow (moved_scan.h).
//
// DIPs may share a slot, which only keeps one longer. The flow table has the latest times of all slots, and a new
// process applies them to every DIP. Threads: the worker.
#pragma once

#include "hostagent/core/path/state/state.h"

// Notes the loss if this flow is of an open connection through an endpoint. Call it before the flow expires or is
// evicted.
void losses_on_forgotten(struct agent *a, const struct flow_entry *e);

// Notes that any of the DIP's flows may be missing.
void losses_on_dip(struct agent *a, struct addr_ref dip);

// Notes that the flow table is new although this host serves endpoints.
void losses_on_table(struct agent *a);

// Gives each slot the times that the flow table has.
void losses_restore(struct agent *a);

// Returns true if a moved flow of the DIP may have been lost within the last `seconds`.
bool losses_hide_moved_flows(const struct agent *a, struct addr_ref dip, uint32_t seconds);

// Returns true if a flow in one of the DIP's own buckets was forgotten within the last `seconds`.
bool losses_hide_own_flows(const struct agent *a, struct addr_ref dip, uint32_t seconds);
