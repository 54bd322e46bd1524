// An agent's flows begin, change and end through these functions, so that SNAT, draining and quotas count them.
// Internal to the core.
#pragma once

#include "hostagent/core/path/conntrack/logging.h"
#include "hostagent/core/path/fastpath/fastpath.h"
#include "hostagent/core/path/packet/keys.h"
#include "hostagent/core/snat/snat_state.h"

#define FLOWS_END_BUDGET 2048 // flows of VMs that are gone, which are removed together

// Returns true if the flow came through an endpoint and its connection has ended.
static inline bool agent_flow_is_over(const struct flow_entry *e)
{
	return flow_state_is_over(flow_entry_state(e)) && flow_entry_is_balanced(e);
}

// Returns the direction of the packet that began the flow.
static inline enum flow_direction flow_first_direction(const struct flow_entry *e)
{
	return flow_entry_is_begun_by_vm(e) ? FLOW_REPLY : FLOW_INBOUND;
}

static inline enum flow_direction flow_opposite(enum flow_direction direction)
{
	return direction == FLOW_INBOUND ? FLOW_REPLY : FLOW_INBOUND;
}

// Counts a new flow among those of its DIP.
static HOT_PATH void agent_flow_began(struct agent *a, const struct flow_entry *e)
{
	dip_flows_add(&a->dip_flows, e->dip, flow_entry_is_balanced(e), flow_entry_is_evictable(e));
	if (__builtin_expect(agent_flow_is_over(e), 0))
		dip_flows_turn_over(&a->dip_flows, e->dip, true);
}

// Counts and registers a flow that another process, or another host, began.
void agent_flow_adopted(struct agent *a, const struct flow_entry *e);

// Returns the key that the flow has in the flow cache, for CACHE_UNWRAP or CACHE_REPLY.
struct cache_key agent_flow_cache_key(const struct agent *a, const struct flow_entry *e, enum cache_action action);

// Returns the key of the port entry of a flow through an endpoint. The agent must have a configuration.
struct cache_key agent_flow_port_key(const struct agent *a, const struct flow_entry *e);

// Gets the key of the packets that come to this flow through its DIP's whole VIP. The walls track such a connection as
// one to the DIP itself. Returns false if the flow is translated, or its DIP has no whole VIP.
bool agent_flow_whole_key(const struct agent *a, const struct flow_entry *e, struct cache_key *ret_key);

// Closes a steady flow's entries in the flow cache, for both directions. The agent must have a cache.
void agent_flow_close_entries(struct agent *a, const struct flow_entry *e);

// Takes the flow out of the flow cache, before its state changes.
static inline void agent_flow_uncache(struct agent *a, const struct flow_entry *e)
{
	if (__builtin_expect(a->cache != nullptr, 0))
		agent_flow_close_entries(a, e);
}

// Removes a flow from the table, and from the flow cache, SNAT, Fastpath, its meter and its DIP's counts.
void agent_flow_end(struct agent *a, struct flow_entry *e, enum flow_end why);

// Removes a flow likewise whose connection goes on, so that the connection log gets no line.
static inline void agent_flow_remove(struct agent *a, struct flow_entry *e)
{
	agent_flow_end(a, e, FLOW_END_NONE);
}

// Ends a connection, and keeps its flow as a forbidden one.
void agent_flow_forbid(struct agent *a, struct flow_entry *e, enum flow_end why);

// Advances the flow's state for a packet with this direction and these TCP flags, and updates the counts.
void agent_flow_move(struct agent *a, struct flow_entry *e, enum flow_direction direction, uint8_t tcp_flags);

// Sets the flow's state regardless of any packet, and updates the counts.
void agent_flow_change_state(struct agent *a, struct flow_entry *e, enum flow_state state);

// Records a packet of the flow: restarts its idle time, and advances its state unless that is steady.
static inline void agent_flow_touch(struct agent *a, struct flow_entry *e, enum flow_direction direction,
                                    uint8_t tcp_flags)
{
	flow_entry_see(&a->flows, e);
	if (!flow_entry_is_steady(e, direction, tcp_flags))
		agent_flow_move(a, e, direction, tcp_flags);
}

// Removes the expired flows among the next `budget` entries, and returns their number. With `has_time`, a flow whose
// ends are to be reset stays until that is done (idle_resets.h).
uint32_t agent_flows_expire(struct agent *a, uint32_t budget, bool has_time);

// Removes all flows of a DIP that now has another VM, or none. Up to FLOWS_END_BUDGET go at once, which takes some 2 ms
// with a large table. agent_flows_go_on_ending removes the rest, so that the connections of other VMs do not wait.
// Flows of the DIP that begin meanwhile go, too.
void agent_flows_end(struct agent *a, struct addr_ref dip);
// Removes up to `budget` more flows of the DIPs that were passed to agent_flows_end.
void agent_flows_go_on_ending(struct agent *a, uint32_t budget);
