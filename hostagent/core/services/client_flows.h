// The latest UDP flow of each client of endpoints with affinity. The flow table finds flows by the client's port only; this finds one when
// that port has changed, as it does under QUIC.
//
// It holds hints, which the flow table confirms. A set of four forgets its oldest client, so that some 20,000 clients are kept.
// Memory: 256 KB. Threads: the worker.
#pragma once

#include "hostagent/core/flows/flow_table.h"

#define CLIENT_FLOWS_SETS 8192u
#define CLIENT_FLOWS_WAYS 4u

struct client_flow {
	uint32_t tag; // 0: free
	uint32_t entry;
};

struct client_flows {
	struct client_flow sets[CLIENT_FLOWS_SETS][CLIENT_FLOWS_WAYS]; // the latest first
};

void client_flows_note(struct client_flows *c, const struct flow_table *t, const struct flow_entry *e);

// A flow through an endpoint with the tuple's remote, VIP, VIP port and protocol; NULL: none is known.
const struct flow_entry *client_flows_lookup(const struct client_flows *c, const struct flow_table *t,
                                             const struct flow_tuple *tuple);
