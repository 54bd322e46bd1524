// Lists or closes the connections that match a request, a slice of one shard's flow table at a time.
//
// A connection is a translated flow of a DIP that runs here. A flow that exists during the whole scan is found once.
// A tenant gets the flows of its VIPs by this agent's configuration, but none that may be an earlier owner's
// (conntrack/review.h). Kernel-only flows have no entry, so they are only counted, from their meters.
// The clients that backends remember (conntrack/persistence.h) follow the flows. A tenant gets no list of them, since
// some may be an earlier owner's. Closing makes the backends forget them, and ends kernel-only flows, too.
// Threads: the worker, after it has read the dirty records.
#pragma once

#include "common/model/objects/connection.h"
#include "hostagent/core/path/state/state.h"

#define CONNECTION_SCAN_ENTRIES 4096u // a slice reads at most so many,
#define CONNECTION_SCAN_MATCHES 1024u // and ends at so many that pass the filter,
#define CONNECTION_SCAN_LISTED 64u // or at so many that it lists

struct connection_scan {
	struct connections_request request;
	struct ip_addr hairpins[2]; // the client that a shared machine sees when it calls itself, by family
	uint32_t record_at; // the next of the shard's records,
	uint32_t at; // of its flows,
	uint32_t stick_at; // and of its remembered clients
	struct connections_reply reply; // a page (connection_order.h), with room for request.limit
};

// Adds the next slice to the reply. Returns true at the end of the table, and the next call then begins another shard.
bool connection_scan_slice(struct agent *a, struct connection_scan *s);
