#include "hostagent/core/path/resolve/plain.h"

#include "common/packet/icmp.h"
#include "hostagent/core/path/conntrack/opening.h"
#include "hostagent/core/path/resolve/whole.h"

#include "hostagent/core/path/packet/read_only.h"

// Has the packet a flow, and is that all that the walls need to know?
static bool is_settled(const struct packet *p, const struct flow_entry *flow)
{
	return flow != nullptr && (p->ip.tcp_flags & TCP_SYN) == 0 && !flow_entry_is_forbidden(flow) &&
	       !ip_protocol_is_icmp(p->ip.protocol);
}

// A connection to an endpoint's port gets a flow, so that the VM's replies are known not to be those of a VIP's lost flow. If the table is full,
// or the client has a connection through the VIP with the same ports, it is just not remembered.
static void remember(const struct agent *a, const struct packet *p, struct decision *d, enum claim claim)
{
	if (d->flow != nullptr && !(tcp_is_syn(p->ip.tcp_flags) && flow_state_is_over(flow_entry_state(d->flow)))) {
		d->flow_op = OP_TOUCH;
		return;
	}
	const enum flow_state state = flow_state_first(p->ip.protocol, FLOW_INBOUND, p->ip.tcp_flags);
	d->tuple = packet_tuple(p, FLOW_INBOUND);
	if ((p->ip.tcp_flags & TCP_RST) == 0 && opening_plan(a, d, claim, state, opening_of_state(state)))
		d->flow_op = OP_TRY_OPEN;
}

bool plain_deliver(const struct agent *a, const struct packet *p, struct decision *d)
{
	const bool is_local = p->origin == FROM_NEIGHBOR;
	const bool has_walls = walls_are_concerned(a, p, p->port);
	d->by = BY_PLAIN;
	if (packet_enters_network(a, p, p->port)) {
		d->walls = WALLS_ANSWER;
		return decide_to_vm(d, p->port, REWRITE_NONE, COUNT_PLAIN_IN);
	}
	if (!is_local && has_walls && p->status != DROP_NONE && p->kind != PACKET_FLOW)
		return decide_drop(d, p->status);
	if (has_walls && is_settled(p, d->flow)) {
		d->flow_op = OP_TOUCH;
	} else {
		d->walls = has_walls ? WALLS_TRACK : 0;
		if (!is_local && p->kind == PACKET_FLOW && whole_takes_reply(a, p))
			remember(a, p, d, CLAIM_LATEST);
		else if (p->kind == PACKET_FLOW && packet_is_mistakable(a, p))
			remember(a, p, d, CLAIM_UNUSED);
	}
	d->notes |= is_local ? NOTE_LOCAL : 0;
	return decide_to_vm(d, p->port, REWRITE_NONE, is_local ? COUNT_NOTHING : COUNT_PLAIN_IN);
}

// A member reaches its own network and the open services with its DIP. No other DIP reaches any network.
static bool stays_within_network(const struct agent *a, const struct packet *p)
{
	const struct agent_network *n = packet_network(a, p);
	if (packet_is_to_networks(a, p))
		return n != nullptr && agent_network_has(n, packet_dst(p), p->ip.is_ip6);
	return n == nullptr || member_keeps_dip(a, p);
}

// A member that has no way out hears so at once. A later segment gets no RST, since its client may yet restore the
// lost flow of a VIP.
COLD_PATH static bool refuse_at_border(const struct agent *a, const struct packet *p, struct decision *d)
{
	d->by = BY_NETWORK;
	d->walls = 0;
	d->flow_op = OP_NONE;
	decide_drop(d, DROP_OUTSIDE_NETWORK);
	if (packet_is_to_networks(a, p) || p->status != DROP_NONE || packet_is_piece(p))
		return true;
	if (p->ip.protocol == IP_PROTO_TCP)
		return !tcp_is_syn(p->ip.tcp_flags) || decide_to_vm(d, p->port, REWRITE_RESET, COUNT_NOTHING);
	if (icmp_may_answer(p->frame, &p->ip) && token_bucket_has(&a->error_limit[p->port], a->now))
		decide_to_vm(d, p->port, REWRITE_PROHIBITED, COUNT_NOTHING);
	return true;
}

bool plain_send(const struct agent *a, const struct packet *p, struct decision *d)
{
	if (whole_any(a) && whole_send_echo_reply(a, p, d))
		return true;
	d->by = BY_PLAIN;
	d->walls = !is_settled(p, d->flow) && walls_are_concerned(a, p, p->port) ? WALLS_TRACK : 0;
	if (packet_is_to_martian(p))
		return decide_drop(d, DROP_BAD_DESTINATION);
	const struct agent_whole *w = whole_of_sender(a, p);
	if (w != nullptr)
		return whole_send(a, p, d, w);
	if (!stays_within_network(a, p))
		return refuse_at_border(a, p, d);
	return decide_forward(a, p, d, REWRITE_NONE, COUNT_PLAIN_OUT);
}
