// A *special* flow is one that no port entry can carry: one of SNAT, of a whole VIP or of a VM's own DIP, or one whose
// client port was changed. While it is steady, it gets an entry for each direction. conntrack/flows.h closes
// both before the flow changes its state or ends. Where the worker keeps no flow, the entries are *stateless*.
// Threads: the worker of the host's shard.
#pragma once

#include "hostagent/core/path/state/state.h"

#define SPECIAL_NO_FLOW UINT32_MAX // in the cookie of a stateless entry

// Performs the dry run for a CACHE_UNWRAP or CACHE_REPLY entry whose port is known (reach_name_port), and fills in
// that entry. Returns the reason why the flow can have none, or PUNT_NONE. It may create the meter of a whole VIP.
enum punt_reason special_flows_decide(struct agent *a, struct cache_dry_run *t);

// Opens the entries of a steady flow whose client port was changed, after the worker has handled one of its packets.
// They stay while the flow is idle, so that it needs the agent no more than the other flows of its endpoint do.
void special_flows_on_punt(struct agent *a, const struct flow_entry *flow);
