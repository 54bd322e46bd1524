// The one place where the packet path inserts a flow into the table.
#pragma once

#include "hostagent/core/flows/flow_insert.h"
#include "hostagent/core/path/conntrack/flows.h"

// Inserts the flow, and counts it among those of its DIP. Returns NULL if the index has no room.
static HOT_PATH struct flow_entry *agent_flow_insert(struct agent *a, const struct flow_tuple *t, uint8_t state,
                                                     const uint64_t hashes[2])
{
	struct flow_entry *flow = flow_table_insert_hashed(&a->flows, t, state, hashes[FLOW_INBOUND], hashes[FLOW_REPLY]);
	if (__builtin_expect(flow == nullptr, 0))
		return nullptr;
	struct flow_entry copy; // of which the compiler knows more
	flow_entry_make(t, state, &copy);
	agent_flow_began(a, &copy);
	return flow;
}
