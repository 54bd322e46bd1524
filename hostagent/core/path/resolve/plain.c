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

// Returns true if the packet's ports suggest that the VM has begun its connection. The walls need to know that if the
// VM gets security groups later.
static bool seems_begun_by_vm(const struct agent *a, const struct packet *p)
{
	const struct flow_tuple t = packet_tuple(p, packet_direction(p));
	if ((p->ip.tcp_flags & TCP_SYN) != 0)
		return (p->origin == FROM_VM) == tcp_is_syn(p->ip.tcp_flags);
	return opening_guess_first(&t) == FLOW_REPLY && !agent_config_is_served(a->config, t.dip, t.dip_port, t.protocol);
}

// Plans an untranslated flow for the packet, unless it is a RST.
static void plan_flow(const struct agent *a, const struct packet *p, struct decision *d, enum claim claim)
{
	enum flow_state state = flow_state_first(p->ip.protocol, packet_direction(p), p->ip.tcp_flags);
	if (p->n_packets > 1) // the last packet of a large frame has its FIN
		state = flow_state_after(state, packet_direction(p), p->ip.tcp_flags);
	const uint32_t side = p->origin == FROM_VM && seems_begun_by_vm(a, p) ? FLOW_IS_SNAT : 0;
	d->tuple = packet_tuple(p, packet_direction(p));
	if ((p->ip.tcp_flags & TCP_RST) == 0 && opening_plan(a, d, claim, state | side, opening_of_state(state)))
		d->flow_op = OP_TRY_OPEN;
}

// A connection gets a flow if the VM's replies could be mistaken for others, since a flow survives restarts and moves.
// It gets none if the table is full, or if the client has a connection through a VIP with the same ports.
// A connection that the VM seems to have begun gets its flow from the VM's next packet, which no remote can forge.
static void remember(const struct agent *a, const struct packet *p, struct decision *d, enum claim claim)
{
	if (d->flow != nullptr && !(tcp_is_syn(p->ip.tcp_flags) && flow_state_is_over(flow_entry_state(d->flow))))
		d->flow_op = OP_TOUCH;
	else if (packet_may_have_flow(p) && (claim == CLAIM_LATEST || !seems_begun_by_vm(a, p)))
		plan_flow(a, p, d, claim);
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

static void begin_sending(const struct agent *a, const struct packet *p, struct decision *d)
{
	d->by = BY_PLAIN;
	d->walls = !is_settled(p, d->flow) && walls_are_concerned(a, p, p->port) ? WALLS_TRACK : 0;
}

bool plain_send_direct(const struct agent *a, const struct packet *p, struct decision *d)
{
	if (!packet_is_direct(a, p, d->flow) || packet_is_to_martian(p) || !stays_within_network(a, p))
		return false;
	begin_sending(a, p, d);
	if (d->flow == nullptr && p->kind == PACKET_FLOW)
		plan_flow(a, p, d, CLAIM_UNUSED);
	return decide_forward(a, p, d, REWRITE_NONE, COUNT_PLAIN_OUT);
}

bool plain_send(const struct agent *a, const struct packet *p, struct decision *d)
{
	if (whole_any(a) && whole_send_echo_reply(a, p, d))
		return true;
	begin_sending(a, p, d);
	if (packet_is_to_martian(p))
		return decide_drop(d, DROP_BAD_DESTINATION);
	const struct agent_whole *w = whole_of_sender(a, p);
	if (w != nullptr &&
	    p->kind != PACKET_LATER_FRAGMENT) { // a later fragment comes here only if the first has kept the DIP
		if (d->flow != nullptr && flow_entry_is_direct(d->flow) && tcp_is_syn(p->ip.tcp_flags)) {
			decide_stale(d, NOTE_REPLACED);
			d->flow_op = OP_NONE;
		}
		return plain_send_direct(a, p, d) || whole_send(a, p, d, w);
	}
	if (!stays_within_network(a, p))
		return refuse_at_border(a, p, d);
	return decide_forward(a, p, d, REWRITE_NONE, COUNT_PLAIN_OUT);
}

bool plain_send_tracked(const struct agent *a, const struct packet *p, struct decision *d)
{
	if (packet_snat(a, p) == nullptr)
		return plain_send(a, p, d);
	if (plain_send_direct(a, p, d))
		return true;
	if (packet_network(a, p) != nullptr || (p->ip.protocol == IP_PROTO_TCP && !tcp_is_syn(p->ip.tcp_flags)))
		return decide_refusal(p, d, DROP_SNAT_NO_FLOW);
	decide_stale(d, NOTE_REPLACED);
	d->flow_op = OP_NONE;
	return false;
}
