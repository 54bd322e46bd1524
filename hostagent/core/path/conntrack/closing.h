// Closes connections at an operator's request (explain/connection_scan.h), and at the end of a drain if their VIP has
// `after_drain: close`.
//
// A TCP connection is aborted as in a failover, so both ends get a RST (failover.h). Any other flow is removed.
// A drain ends when its DIP leaves the endpoint's history. The agent may lose the whole VIP in that update, so it
// closes the connections while it still has the previous configuration.
// Threads: the worker, except for closing_is_due.
#pragma once

#include "hostagent/core/path/state/state.h"

constexpr uint32_t CLOSING_ENTRIES = 2048; // in a slice

// Returns true if the entry has a flow that has not ended.
static inline bool closing_is_open(const struct flow_entry *e)
{
	return e->state != FLOW_FREE && !flow_state_is_over(flow_entry_state(e));
}

// Closes an open, translated flow, and makes its backend forget the client.
void closing_close_flow(struct agent *a, struct flow_entry *e);

// Returns true if the next configuration ends a drain on this host after which connections are to be closed.
bool closing_is_due(const struct agent_config *present, const struct agent_config *next);

struct drain_closing {
	const struct agent_config *next;
	uint32_t at; // the next entry; 0 after the last slice
};

// Closes the connections whose drain the next configuration ends, in a slice of the flow table. `closing` is the struct
// drain_closing.
void closing_end_drains(struct agent *a, void *closing);
