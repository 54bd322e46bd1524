// Flows of an agent come, turn and go: through these, so that SNAT, draining and quotas count them; internal to the core.
#pragma once

#include "hostagent/core/path/fastpath/fastpath.h"
#include "hostagent/core/snat/snat_state.h"

#define FLOWS_END_BUDGET 2048 // flows of VMs that are gone, which are removed together

static inline bool agent_flow_is_over(const struct flow_entry *e)
{
	return flow_state_is_over(flow_entry_state(e)) && flow_entry_is_balanced(e);
}

// Is it a VM's call to itself (resolve/self_call.h)?
static inline bool self_call_is_flow(const struct agent *a, const struct flow_entry *e)
{
	return flow_entry_is_ip6(e) ? ip6_is_unspecified(flow_table_addrs(&a->flows, e)->remote)
	                            : addr_ref_is_none(e->remote);
}

static inline enum flow_direction flow_first_direction(const struct flow_entry *e)
{
	return flow_entry_is_begun_by_vm(e) ? FLOW_REPLY : FLOW_INBOUND;
}

static inline enum flow_direction flow_opposite(enum flow_direction direction)
{
	return direction == FLOW_INBOUND ? FLOW_REPLY : FLOW_INBOUND;
}

static HOT_PATH void agent_flow_began(struct agent *a, const struct flow_entry *e)
{
	dip_flows_add(&a->dip_flows, e->dip, flow_entry_is_balanced(e), flow_entry_is_evictable(e));
	if (__builtin_expect(agent_flow_is_over(e), 0))
		dip_flows_turn_over(&a->dip_flows, e->dip, true);
}

// The same of a flow that another process, or another host, began.
void agent_flow_adopted(struct agent *a, const struct flow_entry *e);

// The key that the flow has in the flow cache, for CACHE_UNWRAP or CACHE_REPLY.
struct cache_key agent_flow_cache_key(const struct agent *a, const struct flow_entry *e, enum cache_action action);

void agent_flow_close_entries(struct agent *a, const struct flow_entry *e);

// Takes the flow out of the flow cache, before its state changes.
static inline void agent_flow_uncache(struct agent *a, const struct flow_entry *e)
{
	if (__builtin_expect(a->cache != NULL, 0))
		agent_flow_close_entries(a, e);
}

void agent_flow_remove(struct agent *a, struct flow_entry *e);

// The state moves on as the packet says.
void agent_flow_move(struct agent *a, struct flow_entry *e, enum flow_direction direction, uint8_t tcp_flags);

// Its state is another one, whatever came: of UDP, which is never over, or of a flow without translation.
void agent_flow_turn(struct agent *a, struct flow_entry *e, enum flow_state state);

// A packet of the flow came.
static inline void agent_flow_touch(struct agent *a, struct flow_entry *e, enum flow_direction direction,
                                    uint8_t tcp_flags)
{
	flow_entry_see(&a->flows, e);
	if (!flow_entry_is_steady(e, direction, tcp_flags))
		agent_flow_move(a, e, direction, tcp_flags);
}

// Removes what has expired among the next `budget` entries. Returns how many. `has_time`: those whose ends are to be told stay
// until they are.
uint32_t agent_flows_expire(struct agent *a, uint32_t budget, bool has_time);

// Forgets all flows of a DIP, behind which another VM is now, or none. Up to FLOWS_END_BUDGET are gone at once, which takes some 2 ms with a
// large table, the others with agent_flows_go_on_ending: so that the connections of other VMs do not wait. What begins meanwhile goes, too.
void agent_flows_end(struct agent *a, struct addr_ref dip);
void agent_flows_go_on_ending(struct agent *a, uint32_t budget);
