// What an agent reports to the muxes as pins (common/packet/signed/pin.h).
//
// A *stand-in flow* began at a DIP that has never owned its bucket, because a mux avoided the owner
// (docs/internals/failover.md). No history leads to it, so muxes must know that there are such flows. The agent
// reports each one when it begins, and again in a pass over the table, for as long as a pass finds any.
// Nothing is stored about them: a new process makes a pass to find out.
// Cost: nothing without such flows. Threads: the worker.
#pragma once

#include "hostagent/core/path/state/state.h"

#define PINNING_PASS_US 2000000u // from the end of one pass to the next
#define PINNING_PINS_PER_S 20000u // of passes
#define PINNING_BURST 5000u
#define PINNING_ENTRIES 256u // that one call looks at

// Queues a pin of this flow for the muxes. `hash` tells flows apart.
void pinning_report(struct agent *a, const struct flow_entry *flow, enum pin_kind kind, uint64_t hash);

// Reports a flow that began with a packet that a mux sent to a stand-in, and enables the passes that repeat the report.
// It does nothing if the muxes lead to this flow anyway.
void pinning_on_stand_in(struct agent *a, const struct flow_entry *flow, uint64_t hash);

// Enables the passes, because the table has flows from elsewhere: of an earlier process, or of a VM that has moved
// here.
static inline void pinning_on_foreign_flows(struct agent *a)
{
	a->pinning.is_on = a->pinning.has_found = true;
}

// Enables the passes if no history leads to this flow, although its DIP gets new connections. A stale pin or a late
// agent can begin such a flow just when its bucket leaves the history.
void pinning_check_flow(struct agent *a, const struct flow_entry *flow);

// Makes a pass due if a VIP has started or stopped staying at its holder. When it stops, most of its flows are not
// where their buckets lead.
static inline void pinning_follow_config(struct agent *a)
{
	if (a->config == nullptr || a->config->holder_digest == a->pinning.holder_digest)
		return;
	a->pinning.holder_digest = a->config->holder_digest;
	a->pinning.due = a->now;
	pinning_on_foreign_flows(a);
}

// Makes the next pass due at once, because a mux says that it may lack pins.
static inline void pinning_on_asked(struct agent *a)
{
	a->pinning.due = a->now;
}

// Queues a PIN_SERVING or PIN_FAILING for the muxes, about the endpoint and DIP that a SNAT_ORDER_REPORT names.
void pinning_on_report(struct agent *a, const struct snat_order *order);

// Reports the stand-in flows among the next PINNING_ENTRIES entries, if a pass is due. Returns true if it should be
// called again soon.
bool pinning_go_on(struct agent *a);

// Continues the pass that reports stand-in flows again, if one is due. Call it before the pins of a loop iteration are
// sent. Returns true if it should be called again soon.
static inline bool agent_renew_pins(struct agent *a)
{
	pinning_follow_config(a);
	return __builtin_expect(a->pinning.is_on, 0) && pinning_go_on(a);
}
