// The resolvers of packets on their way to a VM. Their order is at the end of the file.
#include "common/packet/sctp.h"
#include "hostagent/core/path/conntrack/failover.h"
#include "hostagent/core/path/conntrack/metering.h"
#include "hostagent/core/path/conntrack/opening.h"
#include "hostagent/core/path/conntrack/syn_acks.h"
#include "hostagent/core/path/conntrack/unanswered.h"
#include "hostagent/core/path/resolve/chain.h"
#include "hostagent/core/path/resolve/instance.h"
#include "hostagent/core/path/resolve/moves.h"
#include "hostagent/core/path/resolve/plain.h"
#include "hostagent/core/path/resolve/resolve.h"
#include "hostagent/core/path/resolve/routed.h"
#include "hostagent/core/path/resolve/self_call.h"
#include "hostagent/core/path/resolve/target.h"
#include "hostagent/core/path/resolve/whole.h"
#include "hostagent/core/snat/snat_state.h"

#include "hostagent/core/path/packet/read_only.h"

// ---- A known flow ----

static bool deliver(struct decision *d, uint16_t port, enum flow_op op)
{
	d->by = BY_FLOW;
	d->dip = d->flow->dip;
	d->flow_op = (uint8_t)op;
	return decide_to_vm(d, port, REWRITE_FLOW, COUNT_INBOUND);
}

// SCTP has ports in flows of SNAT only.
COLD_PATH static bool sctp_flow(const struct agent *a, const struct packet *p, struct decision *d)
{
	if (p->status != DROP_NONE || !sctp_has_ports(&p->ip))
		return false;
	struct flow_tuple t = packet_tuple(p, FLOW_INBOUND);
	t.remote_port = sctp_header_of(p->frame, &p->ip)->src_port;
	t.vip_port = sctp_header_of(p->frame, &p->ip)->dst_port;
	const struct flow_entry *flow = flow_of_tuple(a, &t, FLOW_INBOUND);
	const uint16_t port =
		flow != nullptr && flow_entry_is_snat(flow) ? agent_config_lookup_dip(a->config, flow->dip) : AGENT_NO_PORT;
	if (port == AGENT_NO_PORT)
		return false;
	d->flow = flow;
	return deliver(d, port, OP_TOUCH);
}

// Of a flow whose packet was sent to another DIP here. One of a VIP that is another VM's by now has ended.
static inline uint16_t port_of_other_dip(const struct agent *a, const struct packet *p, const struct flow_entry *flow)
{
	const struct agent_whole *w = whole_any(a) ? whole_map_lookup(&a->config->wholes, flow->vip) : nullptr;
	if (w != nullptr && !addr_ref_equal(w->dip, flow->dip) &&
	    !whole_has_endpoint(w, p->ip.protocol, be16_to(p->ip.dst_port)))
		return AGENT_NO_PORT;
	return agent_config_lookup_dip(a->config, flow->dip);
}

// The flow was only guessed from the VM's packets (adoption.c), and the client knows nothing of it: its connection is a
// plain one. The RST answers our mistake and must not reach the VM.
COLD_PATH static bool withdraw_guess(const struct agent *a, const struct packet *p, struct decision *d)
{
	packet_put_tuple(p, FLOW_INBOUND, &d->tuple);
	d->tuple.vip = d->tuple.dip = d->flow->dip;
	d->tuple.vip_port = d->tuple.dip_port = d->flow->dip_port;
	decide_stale(d, 0);
	if (opening_plan(a, d, CLAIM_UNUSED, FLOW_UNCONFIRMED_OUT, OPENS_UNCOUNTED))
		d->flow_op = OP_TRY_OPEN;
	return decide_drop(d, DROP_FLOW_NOT_SYN);
}

// A half-open flow, and a packet that acknowledges what its VM has not said: the client's SYN came to two VMs, and its connection
// is with the other one. This VM would answer with a RST that the client believes (RFC 9293 section 3.10.7.4: SEQ = SEG.ACK), so
// the packet takes the chain. If nobody else knows it either, the VM decides.
static bool split_handshake(const struct agent *a, const struct packet *p, struct decision *d)
{
	struct packet_target ignored;
	if ((p->ip.tcp_flags & TCP_ACK) == 0)
		return false;
	d->notes |= NOTE_SPLIT;
	return chain_resolve(a, p, d, &ignored);
}

// A packet that fits an ended flow may be of the client's next connection from that port, which began at another owner.
// The last packets of the flow's own connection come soon and have its sequence number, so the other owners are not
// asked about them.
static bool may_be_next_connection(const struct agent *a, const struct packet *p, const struct flow_entry *flow)
{
	return flow_state_is_over(flow_entry_state(flow)) && flow_entry_is_balanced(flow) &&
	       (flow_entry_idle_s(&a->flows, flow) >= CHAIN_ENDED_S || !metering_is_client_end(a, flow, p));
}

COLD_PATH static bool aborted_flow(const struct packet *p, struct decision *d, uint16_t port)
{
	deliver(d, port, OP_ABORTED);
	if ((p->ip.tcp_flags & TCP_RST) == 0)
		decide_drop(d, DROP_FAILOVER_CLOSED);
	return true;
}

// A known flow goes to its own DIP, whatever the endpoint's DIPs are by now, and whichever of this host's DIPs the mux chose. One whose VM has
// left this host gives way to whoever serves the endpoint now. The copy of a flow whose VM moves counts as none.
APART static bool known_flow(const struct agent *a, const struct packet *p, struct decision *d)
{
	const struct flow_entry *flow = d->flow;
	const uint16_t port = addr_ref_equal(flow->dip, p->dip) ? p->port : port_of_other_dip(a, p, flow);
	if (port == AGENT_NO_PORT || opening_is_new_connection(p, flow)) {
		if (!moves_is_away(a, flow->dip))
			decide_stale(d, NOTE_REPLACED);
		return false;
	}
	if (flow_state_is_steady(flow_entry_state(flow), FLOW_INBOUND, p->ip.tcp_flags))
		return deliver(d, port, OP_FOLLOW);
	if (flow_entry_is_aborted(flow))
		return aborted_flow(p, d, port);
	if (unanswered_is_doubtful(flow) && unanswered_ends(a, flow)) {
		decide_stale(d, flow_entry_state(flow) == FLOW_UDP_LOST ? NOTE_LEFT_LOST : NOTE_LEFT_SILENT);
		return false;
	}
	if (failover_is_muted(a, flow)) { // a client that still comes here gets its answer
		decide_stale(d, NOTE_REPLACED);
		return false;
	}
	if (!flow_entry_is_half_open(flow)) {
		if (may_be_next_connection(a, p, flow) && chain_resolve_ended(a, p, d))
			return true;
	} else if (!syn_acks_match(a, flow, be32_to(packet_tcp(p)->ack))) {
		if (flow_entry_is_passed(flow))
			return chain_resolve_passed(a, p, d);
		if (split_handshake(a, p, d))
			return true;
	}
	if ((p->ip.tcp_flags & TCP_RST) != 0 && flow_entry_is_guess(flow) && !flow_entry_is_as_is(flow))
		return withdraw_guess(a, p, d);
	return deliver(d, port, OP_FOLLOW);
}

// From any router, to the VM that sent the packet inside.
COLD_PATH static bool known_error(const struct agent *a, const struct packet *p, struct decision *d)
{
	if (packet_is_from_martian(p))
		return decide_drop(d, DROP_BAD_SOURCE);
	const uint16_t port = d->flow == nullptr ? AGENT_NO_PORT : agent_config_lookup_dip(a->config, d->flow->dip);
	if (port == AGENT_NO_PORT || flow_entry_is_passed(d->flow))
		return false;
	d->by = BY_FLOW;
	d->dip = d->flow->dip;
	return decide_to_vm(d, port, REWRITE_ERROR, COUNT_ERROR);
}

// ---- A new flow ----

// To a port that the DIP has leased, but not from where the VM connected to: filtered (RFC 4787 section 5, RFC 5382 REQ-3).
COLD_PATH static bool no_endpoint(const struct agent *a, const struct packet *p, struct decision *d)
{
	if (p->kind == PACKET_FRAGMENT)
		return decide_drop(d, DROP_FRAGMENT);
	if (agent_read_snat(a) != nullptr && snat_has_port(agent_read_snat(a), p->ip.dst, p->ip.dst_port, d->dip))
		return decide_drop(d, DROP_SNAT_NO_FLOW);
	return decide_drop(d, packet_is_icmp(&p->ip) ? DROP_ICMP_UNKNOWN : DROP_ENCAP_NO_ENDPOINT);
}

// A place that nothing comes from: no answer would get there, or it would go round (RFC 1812 section 5.3.7; a "land" packet has the
// very address and port that it goes to).
static HOT_PATH bool has_bad_source(const struct packet *p)
{
	bool is_same_port = p->ip.src_port == p->ip.dst_port;
	if (!p->ip.is_ip6)
		return ip4_is_martian(addr_ref_ip4(p->ip.src)) || (addr_ref_equal(p->ip.src, p->ip.dst) && is_same_port);
	const uint8_t *src = parsed_src6(p->frame, &p->ip);
	return ip6_is_martian(src) || (ip6_addr_equal(src, parsed_dst6(p->frame, &p->ip)) && is_same_port);
}

// False: another flow keeps the client's port at the VM.
static HOT_PATH bool plan_flow(const struct agent *a, const struct packet *p, struct decision *d,
                               const struct packet_target *target, bool has_copy)
{
	const enum flow_state state = flow_state_first(p->ip.protocol, FLOW_INBOUND, p->ip.tcp_flags);
	if (__builtin_expect(d->tuple.as_is, 0))
		return opening_plan(a, d, CLAIM_UNUSED, state, opening_of_state(state));
	const struct flow_key reply = packet_reply_key(p, d->dip, target->dip_port);
	if (has_copy || flow_of_hash(a, reply, target->reply_hash, FLOW_NO_CANDIDATE) != nullptr)
		return opening_plan(a, d, CLAIM_SHOWN_PORT, state, opening_of_state(state));
	d->hashes[FLOW_INBOUND] = p->hash;
	d->hashes[FLOW_REPLY] = target->reply_hash;
	opening_decide(d, state, opening_of_state(state));
	return true;
}

// Chooses the instance of the DIP for a new flow. Returns false if the backend is fenced.
COLD_PATH static bool choose_instance(const struct agent *a, const struct packet *p, const struct decision *d,
                                      const struct packet_target *target, struct packet_target *ret_target)
{
	const struct flow_tuple t = instance_choose(a, p, d->dip, target);
	*ret_target = target_at(a, p, d->dip, target->endpoint, t.dip_port);
	const bool begins_flow = p->ip.protocol != IP_PROTO_TCP || tcp_is_syn(p->ip.tcp_flags);
	return !begins_flow || failover_mode(a, &t) != MODE_FENCED;
}

// A RST makes no flow. Nor does a SYN whose client's ports are all in use here: the VM answers it by an acknowledgement (RFC 5961 section 4), which
// a client that has lost the old connection answers by a RST. The SYN that it repeats then finds the port free.
static HOT_PATH bool endpoint(const struct agent *a, const struct packet *p, struct decision *d,
                              const struct packet_target *target)
{
	const bool has_copy = d->flow != nullptr;
	d->by = BY_ENDPOINT;
	d->flow = nullptr;
	if (target->endpoint == nullptr)
		return no_endpoint(a, p, d);
	if (has_bad_source(p))
		return decide_drop(d, DROP_BAD_SOURCE);
	const uint16_t port = addr_ref_equal(d->dip, p->dip) ? p->port : agent_config_lookup_dip(a->config, d->dip);
	if (!network_allows_client(a, p, port) &&
	    network_route_of_client(a->config, d->dip, packet_dst(p), packet_src(p)) == nullptr)
		return decide_drop(d, DROP_OUTSIDE_NETWORK);
	struct packet_target instance;
	if (__builtin_expect(target->endpoint->has_priorities, 0)) {
		if (!choose_instance(a, p, d, target, &instance))
			return decide_drop(d, DROP_FAILOVER_CLOSED);
		target = &instance;
	}
	packet_put_tuple(p, FLOW_INBOUND, &d->tuple);
	d->tuple.dip = d->dip;
	d->tuple.dip_port = target->dip_port;
	d->walls = a->config->has_walls[port] ? WALLS_IN : 0;
	decide_to_vm(d, port, REWRITE_FLOW, COUNT_INBOUND);
	if (self_call_is_one(a, p, d->dip) && target->endpoint->protocol != IP_PROTO_ANY && port != a->config->machine_port)
		return self_call_begin(a, p, d);
	d->tuple.as_is = target->endpoint->as_is;
	if ((p->ip.tcp_flags & TCP_RST) != 0)
		return true;
	if (packet_is_from_prober(a, p)) // the VM's answers to probes would be taken for those of this flow
		return decide_drop(d, DROP_PROBE_NOT_LOCAL);
	if (!plan_flow(a, p, d, target, has_copy))
		return tcp_is_syn(p->ip.tcp_flags) || decide_drop(d, DROP_FLOW_CONFLICT);
	d->keeps_client = target->endpoint->keeps_clients;
	return true;
}

// ---- The order ----

// A packet from the middle of a connection may be another DIP's; a SYN only where DIPs have changed.
static HOT_PATH bool to_vip(const struct agent *a, const struct packet *p, struct decision *d)
{
	struct packet_target target;
	if (__builtin_expect(p->ip.protocol == IP_PROTO_SCTP, 0) && sctp_flow(a, p, d))
		return true;
	if (d->flow != nullptr && known_flow(a, p, d))
		return true;
	if (whole_any(a) && whole_deliver(a, p, d))
		return true;
	const bool is_ours = tcp_is_syn(p->ip.tcp_flags) && a->config->n_owners == 0;
	if (is_ours && p->candidate == FLOW_NO_CANDIDATE)
		return endpoint(a, p, d, &p->target);
	if (is_ours)
		target = target_find(a, p, p->dip);
	else if ((a->has_self_calls && self_call_known(a, p, d)) || chain_resolve(a, p, d, &target))
		return true;
	return endpoint(a, p, d, &target);
}

void resolve_inbound(const struct agent *a, const struct packet *p, struct decision *d)
{
	if (packet_is_from_tunnel(p) && routed_deliver(a, p, d))
		return;
	if (p->origin != FROM_MUX)
		plain_deliver(a, p, d);
	else if (p->is_to_outside && ((d->flow == nullptr && chain_ask_shards(a, p, d)) || moves_resolve_outside(a, p, d)))
		return;
	else if (p->kind == PACKET_FLOW)
		to_vip(a, p, d);
	else if (p->kind == PACKET_ERROR)
		(void)(known_error(a, p, d) || whole_deliver(a, p, d) || chain_resolve_error(a, p, d));
	else
		(void)(whole_deliver(a, p, d) || no_endpoint(a, p, d));
}
