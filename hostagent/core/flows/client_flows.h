// The flows of endpoints with affinity, by client, VIP and DIP. The flow table finds a flow by all of its ports; this finds any open one.
//
// Flows are in circular lists by hash, in the order in which they began. Removing a flow costs nothing here: its link stays until its entry is
// noted again, or a search meets it.
// Memory: the flow table's `links`, so there is room for every flow. Threads: the worker.
#pragma once

#include "hostagent/core/flows/flow_table.h"

#define CLIENT_FLOWS_SEARCHED 64u // flows that have not ended, from each end of a list

// Appends a flow to the list for its client, VIP and DIP.
void client_flows_note(const struct flow_table *t, const struct flow_entry *e);

struct client_search {
	uint32_t idle_s; // for which a flow without a connection counts, if that is longer than FLOW_IDLE_S
	// 0 before the first call:
	uint32_t n_seen;
	uint32_t at;
};

// Returns the next open flow through an endpoint with the tuple's remote, VIP and DIP, or NULL if there are no more. A
// TCP flow must be past its handshake, and any other must have been used within that idle time.
const struct flow_entry *client_flows_next(const struct flow_table *t, const struct flow_tuple *tuple,
                                           struct client_search *s);
