#include "hostagent/core/path/conntrack/review.h"

#include "hostagent/core/path/conntrack/failover.h"
#include "hostagent/core/path/conntrack/flows.h"
#include "hostagent/core/path/conntrack/losses.h"
#include "hostagent/core/path/conntrack/metering.h"
#include "hostagent/core/path/conntrack/metering_begin.h"

// Might the next packet of a flow that is removed pass for that of an allowed connection in the other direction? An echo reply begins none.
static bool could_reopen(const struct agent_config *c, const struct flow_entry *e, const struct flow_tuple *t)
{
	if (!addr_ref_equal(e->vip, e->dip) || ip_protocol_is_icmp(t->protocol))
		return false;
	return !flow_entry_is_evictable(e) ||
	       (t->protocol != IP_PROTO_TCP && walls_evaluate(c, t, flow_opposite(flow_first_direction(e))) == DROP_NONE);
}

// Evaluates a flow against the walls again, as `t`. Returns true if that has ended it.
static bool end_if_forbidden(struct agent *a, struct flow_entry *e, const struct flow_tuple *t)
{
	if (flow_entry_is_forbidden(e) || walls_evaluate(a->config, t, flow_first_direction(e)) == DROP_NONE)
		return false;
	counter_add(&a->counters.flows_forbidden, 1);
	if (could_reopen(a->config, e, t))
		agent_flow_forbid(a, e, FLOW_END_FORBIDDEN);
	else
		agent_flow_end(a, e, FLOW_END_FORBIDDEN);
	return true;
}

// The flow as the walls saw it when it began: at the port that the client asked, a whole VIP's at the DIP, and a
// call of the VM to itself from its DIP.
static struct flow_tuple as_admitted(const struct agent *a, const struct flow_entry *e, struct flow_tuple t,
                                     const struct ground *g)
{
	if (g->protocol == IP_PROTO_UDP && g->asked_port != 0 && t.dip_port != g->earlier_port)
		t.dip_port = g->asked_port;
	if (whole_has_flow(a, e))
		t.vip = t.dip;
	if (self_call_is_flow(a, e)) {
		t.remote = t.dip;
		t.remote6 = t.remote6 != nullptr ? agent_addr6(a, t.dip) : nullptr;
	}
	return t;
}

// The walls of a DIP that is away are at its own host, and so are those of a passed connection. No wall evaluates a
// connection that a server begins.
static bool meets_walls(const struct agent *a, const struct flow_entry *e)
{
	const bool is_begun_by_server =
		flow_entry_is_as_is(e) && flow_entry_is_snat(e) && agent_config_is_machine(a->config, e->dip);
	return a->config->walls != nullptr && !is_begun_by_server && !flow_entry_is_passed(e) && !moves_is_away(a, e->dip);
}

// A flow without translation has no meter, so its handshake has room for the note.
bool flow_review_note_route(struct agent *a, const struct flow_entry *e)
{
	const struct flow_tuple t = flow_entry_tuple(&a->flows, e);
	if (!addr_ref_equal(t.vip, t.dip) || agent_config_network_of(a->config, t.dip) == nullptr)
		return false;
	struct handshake *note = handshake_at(a, (size_t)(e - a->flows.entries));
	const bool was_routed = note->isn != 0;
	const bool is_open_service =
		flow_entry_is_begun_by_vm(e) && a->config->walls != nullptr && walls_is_open(a->config->walls, &t);
	const bool is_routed = !is_open_service && tuple_is_routed(a->config, &t);
	note->isn = is_routed;
	return was_routed && !is_routed;
}

// The notes do not survive a restart or a move, during which a route may have gone.
// A routed remote may have begun this flow, with an address that is the infrastructure's now.
// The member's datagrams would pass for replies. If the machine itself began it, its next datagram begins it again.
static bool may_outlive_route(const struct agent_config *c, const struct flow_entry *e, const struct flow_tuple *t)
{
	if (t->protocol == IP_PROTO_TCP || !addr_ref_equal(t->vip, t->dip) || flow_entry_is_begun_by_vm(e))
		return false;
	return agent_config_network_of(c, t->dip) != nullptr && walls_evaluate(c, t, FLOW_REPLY) == DROP_INFRASTRUCTURE;
}

// New prefixes or subnets may have put the remote of a translated flow across the border of a network. The other flows
// meet that border with each packet.
static bool crosses_border(const struct agent *a, const struct flow_entry *e, const struct flow_tuple *t)
{
	const struct agent_config *c = a->config;
	if (addr_ref_equal(t->vip, t->dip) || self_call_is_flow(a, e) || moves_is_away(a, t->dip))
		return false;
	const uint8_t *vip = agent_addr_bytes(a, &t->vip);
	const uint8_t *remote = flow_tuple_remote_bytes(t);
	return !network_allows_vip(c, agent_config_network_of(c, t->dip), vip, remote, t->remote6 != nullptr) &&
	       network_route_of_client(c, t->dip, vip, remote) == nullptr;
}

bool flow_review_would_end(const struct agent *a, const struct flow_entry *e)
{
	const struct flow_tuple tuple = flow_entry_tuple(&a->flows, e);
	const struct ground *g = agent_config_authorization_of_flow(a->config, &tuple, flow_entry_is_begun_by_vm(e));
	if (!flow_review_holds(a, g, flow_review_completed_handover(&a->review)) || crosses_border(a, e, &tuple))
		return true;
	if (flow_entry_is_balanced(e) && failover_stops(a, &tuple))
		return true;
	const struct flow_tuple admitted = as_admitted(a, e, tuple, g);
	return meets_walls(a, e) && walls_evaluate(a->config, &admitted, flow_first_direction(e)) != DROP_NONE;
}

bool flow_review_allows(const struct agent *a, const struct flow_tuple *t)
{
	if (!flow_review_holds(a, agent_config_authorization_of_flow(a->config, t, false),
	                       flow_review_completed_handover(&a->review)))
		return false;
	if (failover_stops(a, t))
		return false;
	return a->config->walls == nullptr || walls_evaluate(a->config, t, FLOW_INBOUND) == DROP_NONE;
}

static uint64_t bit_of_endpoint(struct addr_ref vip, be16 port)
{
	return 1ull << config_service_start(vip, port, IP_PROTO_UDP) % 64;
}

static void note_earlier_port(struct agent *a, const struct flow_tuple *t)
{
	const struct agent_endpoint *e = agent_config_lookup_endpoint(a->config, t->vip, t->vip_port, t->protocol, t->dip);
	if (e != nullptr && !flow_review_is_translated_as(t, e))
		a->review.earlier_ports |= bit_of_endpoint(t->vip, t->vip_port);
}

void flow_review_on_other_port(struct agent *a, const struct flow_entry *e)
{
	const struct flow_tuple tuple = flow_entry_tuple(&a->flows, e);
	const struct cache_key key = agent_flow_port_key(a, e);
	const struct cache_entry *of_port = flow_cache_find(a->cache, &key);
	note_earlier_port(a, &tuple);
	if (of_port != nullptr && of_port->may_open)
		flow_cache_close(a->cache, &key);
}

// Returns true if the connection has just been closed, as at the end of a drain (closing.h), and still has its VM.
static bool awaits_resets(const struct agent *a, const struct flow_entry *e)
{
	return flow_entry_is_aborted(e) && flow_entry_idle_s(&a->flows, e) <= FAILOVER_ROUNDS &&
	       flow_review_holds(a, agent_config_authorization_of_dip(a->config, e->dip), a->review.done_handover);
}

// True: it has ended.
static bool review(struct agent *a, struct flow_entry *e, bool knows_authorizations)
{
	const struct flow_tuple tuple = flow_entry_tuple(&a->flows, e);
	const struct ground *g = agent_config_authorization_of_flow(a->config, &tuple, flow_entry_is_begun_by_vm(e));
	if (a->cache != nullptr && tuple.protocol == IP_PROTO_UDP)
		note_earlier_port(a, &tuple);
	if (logging_is_on(a))
		logging_review(a, e);
	failover_review(a, e);
	metering_review(a, e);
	// A forbidden flow comes back with its rule, so the DIP's next VM must not inherit it.
	const bool has_its_vm = g != nullptr && g->vm_handover <= a->review.done_handover;
	if (a->config->had_routes && flow_review_note_route(a, e)) {
		counter_add(&a->counters.flows_forbidden, 1);
		agent_flow_end(a, e, FLOW_END_FORBIDDEN);
		return true;
	}
	if (has_its_vm && meets_walls(a, e)) {
		const struct flow_tuple admitted = as_admitted(a, e, tuple, g);
		if (end_if_forbidden(a, e, &admitted))
			return true;
	}
	if (has_its_vm && may_outlive_route(a->config, e, &tuple)) {
		agent_flow_end(a, e, FLOW_END_FORBIDDEN);
		return true;
	}
	if (has_its_vm && crosses_border(a, e, &tuple)) {
		counter_add(&a->counters.flows_forbidden, 1);
		agent_flow_end(a, e, FLOW_END_FORBIDDEN);
		return true;
	}
	if (!knows_authorizations || flow_review_holds(a, g, a->review.done_handover) ||
	    (has_its_vm && flow_entry_is_forbidden(e)))
		return false;
	if (g == nullptr && awaits_resets(a, e)) {
		a->review.again = mono_add_us(a->now, (FAILOVER_ROUNDS + 1) * (uint64_t)FAILOVER_ROUND_US);
		return false;
	}
	const struct ground *of_dip = agent_config_authorization_of_dip(a->config, e->dip);
	const bool has_vm = of_dip != nullptr && of_dip->vm_handover <= a->review.done_handover;
	counter_add(&a->counters.flows_disowned, 1);
	agent_flow_end(a, e, has_vm ? FLOW_END_REMOVED : FLOW_END_VM_GONE);
	return true;
}

// The configuration is saved with a delay. After a crash, the first one may lack the newest flows' authorizations.
static bool is_older_than_flows(struct agent *a)
{
	const uint64_t version = a->config->version;
	uint64_t *of_flows = flow_table_config_version(&a->flows);
	if (a->review.first_version == 0 && *of_flows == 0 && a->config->by_vip.n + a->config->n_owners > 0)
		losses_on_table(a);
	if (a->review.first_version == 0)
		a->review.first_version = version;
	if (version == a->review.first_version && version < *of_flows)
		return true;
	*of_flows = version;
	return false;
}

static bool is_due(const struct agent *a)
{
	const struct flow_review *r = &a->review;
	return a->config != nullptr && (r->at < r->end || r->serial != a->config->serial ||
	                                (r->again.us != 0 && !mono_is_before(a->now, r->again)) ||
	                                (r->earlier_ports != 0 && mono_elapsed_us(r->last, a->now) >= REVIEW_EARLIER_US));
}

bool flow_review_may_find_earlier(const struct agent *a, struct addr_ref vip, be16 port)
{
	return a->flows.n_flows > 0 && (is_due(a) || (a->review.earlier_ports & bit_of_endpoint(vip, port)) != 0);
}

static void review_portion(struct agent *a, uint32_t least_flows)
{
	struct flow_review *r = &a->review;
	if (r->at == r->end) {
		r->serial = a->config->serial;
		r->done_handover = r->handover;
		r->handover = a->config->grounds.last_handover;
		r->at = 0;
		r->earlier_ports = 0;
		r->again.us = 0;
		r->end = a->flows.high_water;
		r->last = a->now;
	}
	const bool knows_authorizations = !is_older_than_flows(a);
	uint64_t budget = least_flows + r->end * mono_elapsed_us(r->last, a->now) / REVIEW_US;
	r->last = a->now;
	for (; budget > 0 && r->at < r->end; budget--, r->at++) { // the pass is not complete during its last flow
		struct flow_entry *e = &a->flows.entries[r->at];
		if (e->state != FLOW_FREE && review(a, e, knows_authorizations))
			r->ended = a->now;
	}
}

bool agent_review_flows(struct agent *a)
{
	if (!is_due(a))
		return false;
	review_portion(a, REVIEW_FLOWS_MIN);
	return is_due(a);
}

bool flow_review_finish_handovers(struct agent *a, uint32_t budget)
{
	if (!is_due(a) || a->config->grounds.last_handover == flow_review_completed_handover(&a->review))
		return true;
	review_portion(a, budget);
	return false;
}
