#include "hostagent/core/path/conntrack/flows.h"

#include "hostagent/core/flows/delivered.h"
#include "hostagent/core/path/conntrack/idle_resets.h"
#include "hostagent/core/path/conntrack/losses.h"
#include "hostagent/core/path/conntrack/metering.h"
#include "hostagent/core/path/conntrack/persistence.h"

void agent_flow_adopted(struct agent *a, const struct flow_entry *e)
{
	agent_flow_began(a, e);
	a->flows.began_s[e - a->flows.entries] = a->flows.now_s | FLOW_BEGAN_EARLIER;
	metering_on_adopted(a, e);
	if (!moves_any(a) || !moves_is_away(a, e->dip)) // it has not passed the walls of this process
		a->review.serial = 0;
	a->has_self_calls = a->has_self_calls || self_call_is_flow(a, e);
	if (flow_entry_is_balanced(e)) // which endpoints have affinity is not known yet
		client_flows_note(&a->flows, e);
}

struct cache_key agent_flow_cache_key(const struct agent *a, const struct flow_entry *e, enum cache_action action)
{
	const bool is_reply = action == CACHE_REPLY;
	struct cache_key key = { .protocol = flow_entry_protocol(e), .action = (uint16_t)action };
	uint8_t *remote = (uint8_t *)(is_reply ? key.dst : key.src);
	uint8_t *local = (uint8_t *)(is_reply ? key.src : key.dst);
	addr_handles_expand(agent_handles(a), is_reply ? flow_entry_addr_at_vm(e) : e->vip, local);
	if (flow_entry_is_ip6(e))
		memcpy(remote, flow_table_addrs(&a->flows, e)->remote, IP6_ADDR_BYTES);
	else
		addr_handles_expand(agent_handles(a), e->remote, remote);
	key.ports = is_reply ? e->dip_port | (uint32_t)flow_entry_port_at_vm(e) << 16
	                     : e->remote_port | (uint32_t)e->vip_port << 16;
	return key;
}

struct cache_key agent_flow_port_key(const struct agent *a, const struct flow_entry *e)
{
	const struct cache_key key = agent_flow_cache_key(a, e, CACHE_UNWRAP);
	uint8_t tunnel_dst[IP6_ADDR_BYTES];
	addr_handles_expand(agent_handles(a), agent_config_tunnel_dst(a->config, e->dip), tunnel_dst);
	return cache_serve_key(&key, tunnel_dst);
}

bool agent_flow_whole_key(const struct agent *a, const struct flow_entry *e, struct cache_key *ret_key)
{
	if (a->config == nullptr || !whole_any(a) || !addr_ref_equal(e->vip, e->dip))
		return false;
	const struct agent_whole *w = whole_map_lookup(&a->config->wholes, e->dip);
	if (w == nullptr)
		return false;
	*ret_key = agent_flow_cache_key(a, e, CACHE_UNWRAP);
	addr_handles_expand(agent_handles(a), w->vip, (uint8_t *)ret_key->dst);
	return true;
}

void agent_flow_close_entries(struct agent *a, const struct flow_entry *e)
{
	if (flow_cache_totals(a->cache)->n_of_flows == 0 || !flow_state_is_steady(flow_entry_state(e), FLOW_INBOUND, 0))
		return;
	for (enum cache_action action = CACHE_UNWRAP; action <= CACHE_REPLY; action++) {
		const struct cache_key key = agent_flow_cache_key(a, e, action);
		flow_cache_close(a->cache, &key);
	}
	struct cache_key key;
	if (agent_flow_whole_key(a, e, &key))
		flow_cache_close(a->cache, &key);
}

// The filters stop carrying the flow.
APART static void take_back(struct agent *a, const struct flow_entry *e, bool has_ended)
{
	agent_flow_close_entries(a, e);
	if (flow_entry_is_as_is(e) && !addr_ref_equal(e->dip, agent_machine_dip(a, flow_entry_is_ip6(e))))
		return; // it has no record, and the machine may have one with its tuple
	const struct shared_tuple tuple = flow_delivered_tuple(&a->flows, e);
	record_table_end_permit(a->records, &tuple, has_ended);
}

void agent_flow_end(struct agent *a, struct flow_entry *e, enum flow_end why)
{
	if (logging_is_on(a))
		logging_on_removed(a, e, why);
	if (__builtin_expect(a->cache != nullptr, 0))
		take_back(a, e, true);
	if (flow_entry_is_snat(e) && a->snat != nullptr) {
		struct flow_tuple tuple = flow_entry_tuple(&a->flows, e);
		snat_flow_ended(a->snat, &tuple);
	}
	if (agent_flow_is_over(e))
		dip_flows_turn_over(&a->dip_flows, e->dip, false);
	dip_flows_take(&a->dip_flows, e->dip, flow_entry_is_balanced(e), flow_entry_is_evictable(e));
	if (flow_entry_has_fastpath(e))
		fastpath_leave(a, e);
	if (persistence_is_on(a))
		persistence_on_removed(a, e);
	metering_on_removed(a, e);
	flow_table_remove(&a->flows, e);
}

#define EXPIRED_TOGETHER 16u

// What agent_flow_end will look at is on its way.
static void prefetch_removal(const struct agent *a, const struct flow_entry *e)
{
	flow_table_prefetch_removal(&a->flows, e);
	if (!flow_entry_is_snat(e) || a->snat == nullptr || e->protocol != IP_PROTO_TCP)
		return;
	const struct snat_lead lead = snat_lead_of(a->snat, snat_dip_lookup(a->snat, e->dip), e->remote, e->remote_port);
	__builtin_prefetch(snat_lead_line(a->snat, &lead));
}

// Finds up to EXPIRED_TOGETHER of them; no entry comes twice, as the budget ends with the table.
static uint32_t find_expired(struct agent *a, uint32_t *budget, struct flow_entry **ret_expired)
{
	const struct flow_idles *idles = a->config == nullptr ? nullptr : &a->config->idles;
	uint32_t n = 0;
	for (struct flow_entry *e; n < EXPIRED_TOGETHER; n++) {
		e = flow_table_next_expired(&a->flows, idles, budget);
		if (e == nullptr)
			break;
		prefetch_removal(a, e);
		ret_expired[n] = e;
	}
	return n;
}

// In groups, so that memory is waited for once and not per flow.
uint32_t agent_flows_expire(struct agent *a, uint32_t budget, bool has_time)
{
	struct flow_entry *expired[EXPIRED_TOGETHER];
	uint32_t n_removed = 0;
	uint32_t n;
	do {
		n = find_expired(a, &budget, expired);
		for (uint32_t i = 0; i < n; i++) {
			agent_flow_uncache(a, expired[i]);
			if (has_time && idle_resets_ask(a, expired[i]))
				continue;
			if (flow_state_is_query(flow_entry_state(expired[i])) && flow_entry_is_snat(expired[i]))
				counter_add(&a->counters.snat_lookups_ended, 1);
			losses_on_forgotten(a, expired[i]);
			agent_flow_end(a, expired[i], FLOW_END_IDLE);
			n_removed++;
		}
	} while (n == EXPIRED_TOGETHER);
	return n_removed;
}

static bool is_ending(const struct ending_dips *ending, struct addr_ref dip)
{
	for (uint32_t i = 0; i < ending->n; i++)
		if (addr_ref_equal(ending->dips[i], dip))
			return true;
	return false;
}

void agent_flows_go_on_ending(struct agent *a, uint32_t budget)
{
	struct ending_dips *ending = &a->ending;
	for (; ending->n > 0 && ending->at < a->flows.high_water; ending->at++) {
		struct flow_entry *e = &a->flows.entries[ending->at];
		if (e->state == FLOW_FREE || !is_ending(ending, e->dip))
			continue;
		if (budget-- == 0)
			return;
		agent_flow_end(a, e, FLOW_END_VM_GONE);
	}
	ending->n = 0;
}

void agent_flows_end(struct agent *a, struct addr_ref dip)
{
	uint32_t at = dip_flows_place(&a->dip_flows, dip);
	if (at != DIP_FLOWS_NO_PLACE && a->dip_flows.n_flows[at] == 0)
		return;
	if (a->ending.n == ENDING_DIPS_MAX)
		agent_flows_go_on_ending(a, UINT32_MAX);
	a->ending.dips[a->ending.n++] = dip;
	a->ending.at = 0;
	agent_flows_go_on_ending(a, FLOWS_END_BUDGET);
}

static void note_evictable(struct agent *a, const struct flow_entry *e, bool was_evictable)
{
	bool is_evictable = flow_entry_is_evictable(e);
	if (was_evictable == is_evictable)
		return;
	dip_flows_turn(&a->dip_flows, e->dip, is_evictable);
	if (is_evictable)
		flow_table_note(&a->flows, e);
}

static inline void note_over(struct agent *a, const struct flow_entry *e, bool was_over)
{
	if (was_over != flow_state_is_over(flow_entry_state(e)) && flow_entry_is_balanced(e))
		dip_flows_turn_over(&a->dip_flows, e->dip, !was_over);
}

void agent_flow_move(struct agent *a, struct flow_entry *e, enum flow_direction direction, uint8_t tcp_flags)
{
	bool was_evictable = flow_entry_is_evictable(e);
	bool was_over = flow_state_is_over(flow_entry_state(e));
	if (logging_is_on(a))
		logging_on_packet(a, e, direction, tcp_flags);
	agent_flow_uncache(a, e);
	flow_entry_move(&a->flows, e, direction, tcp_flags);
	if (flow_entry_has_fastpath(e))
		fastpath_on_moved(a, e, was_over);
	if (persistence_is_on(a) && !was_over && flow_state_is_over(flow_entry_state(e)))
		persistence_on_ended(a, e, !was_evictable);
	note_over(a, e, was_over);
	note_evictable(a, e, was_evictable);
	metering_on_state(a, e);
}

void agent_flow_change_state(struct agent *a, struct flow_entry *e, enum flow_state state)
{
	bool was_evictable = flow_entry_is_evictable(e);
	bool was_over = flow_state_is_over(flow_entry_state(e));
	if (a->cache != nullptr)
		take_back(a, e, false);
	if (flow_entry_has_fastpath(e))
		(void)fastpath_unpack(a, e);
	flow_entry_turn(&a->flows, e, state);
	if (persistence_is_on(a) && !was_over && (flow_state_is_over(state) || state == FLOW_UDP_LOST))
		persistence_on_ended(a, e, !was_evictable);
	note_over(a, e, was_over);
	note_evictable(a, e, was_evictable);
	metering_on_state(a, e);
}

void agent_flow_forbid(struct agent *a, struct flow_entry *e, enum flow_end why)
{
	if (logging_is_on(a))
		logging_on_ended(a, e, why);
	agent_flow_change_state(a, e, flow_entry_protocol(e) == IP_PROTO_TCP ? FLOW_FORBIDDEN : FLOW_UDP_FORBIDDEN);
}
