// The walls of connections without translation. A packet of a whole VIP counts as one to or from its DIP.
#include "hostagent/core/path/conntrack/flows.h"
#include "hostagent/core/path/conntrack/opening.h"
#include "hostagent/core/path/filter/filter.h"

#include "hostagent/core/path/packet/read_only.h"

enum plain_kind {
	PLAIN_OPENING, // a SYN or an echo request: it is never a reply
	PLAIN_DATAGRAM, // begins a flow when it has none
	PLAIN_SEGMENT, // TCP that is no SYN
	PLAIN_ANSWER, // an echo reply or a RST: it begins no flow
	PLAIN_ALONE, // has no flow of its own: other ICMP, broken headers
	PLAIN_LATER_FRAGMENT,
};

struct plain {
	enum plain_kind kind;
	enum flow_direction direction;
	struct parsed ip;
	struct flow_tuple tuple;
};

static enum plain_kind read_icmp(const uint8_t *frame, struct parsed *ip)
{
	const enum icmp_kind kind = icmp_kind_of(frame, ip);
	if (kind != ICMP_KIND_ECHO && kind != ICMP_KIND_ECHO_REPLY)
		return PLAIN_ALONE;
	*(kind == ICMP_KIND_ECHO ? &ip->src_port : &ip->dst_port) = ((const struct icmp_header *)(frame + ip->l4_off))->id;
	return kind == ICMP_KIND_ECHO ? PLAIN_OPENING : PLAIN_ANSWER;
}

// A fragment that lookup has not tracked has no ports yet.
static enum plain_kind read_kind(const struct packet *p, struct parsed *ip)
{
	struct fragment fragment;
	if (p->kind == PACKET_LATER_FRAGMENT)
		return PLAIN_LATER_FRAGMENT;
	if (p->kind == PACKET_FRAGMENT) {
		if (fragment_parse(p->frame, ip, &fragment) != DROP_NONE)
			return PLAIN_ALONE;
		if (fragment.begin != 0)
			return PLAIN_LATER_FRAGMENT;
		fragment_read_ports(p->frame, ip);
	} else if (p->status == DROP_L4_LENGTH) {
		return PLAIN_ALONE;
	}
	if (ip_protocol_is_icmp(ip->protocol)) {
		ip->src_port = ip->dst_port = 0;
		return read_icmp(p->frame, ip);
	}
	if (ip->protocol != IP_PROTO_TCP)
		return ip_protocol_is_tunnel(ip->protocol) ? PLAIN_ALONE : PLAIN_DATAGRAM;
	if ((ip->tcp_flags & TCP_RST) != 0)
		return PLAIN_ANSWER;
	return tcp_is_syn(ip->tcp_flags) ? PLAIN_OPENING : PLAIN_SEGMENT;
}

static void read_plain(const struct packet *p, struct addr_ref dip, struct plain *x)
{
	x->direction = packet_direction(p);
	x->ip = p->ip;
	x->kind = read_kind(p, &x->ip);
	x->tuple = packet_tuple(&(struct packet){ .frame = p->frame, .ip = x->ip }, x->direction);
	x->tuple.vip = x->tuple.dip = dip;
}

// Was the packet inside a VM's error sent to the address that the error comes from, or to one that the VM routes for?
static bool quotes_sender(const struct agent *a, const struct packet *p)
{
	const bool is_ip6 = p->ip.is_ip6;
	const uint8_t *dst = is_ip6 ? icmp_error_dst6(p->frame, &p->error) : (const uint8_t *)&p->error.dst;
	return memcmp(dst, packet_src(p), is_ip6 ? IP6_ADDR_BYTES : sizeof(be32)) == 0 ||
	       !addr_ref_is_none(routes_find_router(a, p->port, dst, is_ip6));
}

// The connection of the packet inside an error that is on its way to a VM.
static struct flow_tuple quoted_tuple(const struct packet *p, struct addr_ref dip)
{
	return (struct flow_tuple){ .remote = p->error.dst,
		                        .vip = dip,
		                        .dip = dip,
		                        .remote_port = p->error.dst_port,
		                        .vip_port = p->error.src_port,
		                        .dip_port = p->error.src_port,
		                        .protocol = p->error.protocol,
		                        .remote6 = p->ip.is_ip6 ? icmp_error_dst6(p->frame, &p->error) : nullptr };
}

// An error may come from any router, also about a connection that needs no flow.
static bool is_error_of_flow(const struct agent *a, const struct packet *p, const struct plain *x)
{
	struct icmp_error error = p->error;
	if (x->direction == FLOW_INBOUND)
		error.src = x->tuple.dip;
	else if (quotes_sender(a, p))
		error.dst = x->tuple.dip;
	const struct flow_entry *flow = flow_of_key(a, error_key(p->frame, &error, x->direction));
	if (flow != nullptr)
		return !flow_entry_is_forbidden(flow);
	const struct flow_tuple quoted = quoted_tuple(p, x->tuple.dip);
	return x->direction == FLOW_INBOUND && !walls_want_flow(a, &quoted);
}

// A segment that the rules let in needs no guess, unless it would reopen a VM's connection to the infrastructure
// or to a blocked service.
static enum flow_direction guess_first(const struct walls *w, const struct plain *x)
{
	if (x->direction == FLOW_INBOUND && !walls_is_infrastructure(w, &x->tuple) && !walls_is_blocked(w, &x->tuple))
		return FLOW_INBOUND;
	return opening_guess_first(&x->tuple);
}

static enum flow_state first_state(const struct plain *x)
{
	if (x->direction == FLOW_REPLY && x->kind != PLAIN_SEGMENT)
		return flow_state_begun(x->tuple.protocol, x->tuple.remote_port);
	return packet_is_icmp(&x->ip) ? FLOW_PINGED : flow_state_first(x->tuple.protocol, x->direction, x->ip.tcp_flags);
}

static enum drop_reason follow_flow(const struct agent *a, const struct plain *x, struct decision *d,
                                    const struct flow_entry *flow)
{
	d->flow = flow;
	d->flow_op = flow_entry_is_forbidden(flow) ? OP_REVIVE : OP_TOUCH;
	return d->flow_op == OP_REVIVE ? walls_evaluate(a->config, &x->tuple, flow_first_direction(flow)) : DROP_NONE;
}

// Datagrams of known DIPs to an endpoint's port have no flow while it has no lists. The server's next answer must not let such a client back in.
// A remote with the service's own port is a peer, to which the VM may well be a client.
static bool answers_denied_client(const struct agent *a, const struct plain *x)
{
	const struct flow_tuple *t = &x->tuple;
	return x->direction == FLOW_REPLY && t->protocol == IP_PROTO_UDP && t->remote_port != t->dip_port &&
	       agent_config_lookup_service(a->config, t->dip, t->dip_port, IP_PROTO_UDP) != nullptr &&
	       agent_config_is_of_cluster(a->config, agent_peer_of(a, t), t->remote6) &&
	       walls_evaluate(a->config, t, FLOW_INBOUND) == DROP_ACCESS_DENIED;
}

static bool has_no_host(const struct flow_tuple *t)
{
	return t->remote6 == nullptr && ip4_is_martian(addr_ref_ip4(t->remote));
}

// Plans a flow that only the connection log needs, so the packet passes without one, too. Later walls would trust the
// flow's direction, so only the VM's own packet can give it a flow that the VM seems to have begun.
COLD_PATH static void plan_logged_flow(const struct agent *a, const struct plain *x, struct decision *d)
{
	const enum flow_direction first = x->kind == PLAIN_SEGMENT ? opening_guess_first(&x->tuple) : x->direction;
	if (d->flow_op != OP_NONE || x->kind == PLAIN_ANSWER || has_no_host(&x->tuple) ||
	    (first == FLOW_REPLY && x->direction == FLOW_INBOUND))
		return;
	d->tuple = x->tuple;
	if (opening_plan(a, d, CLAIM_UNUSED, first_state(x) | (first == FLOW_REPLY ? FLOW_IS_SNAT : 0), OPENS_LOGGED))
		d->flow_op = OP_TRY_OPEN;
}

static enum drop_reason track(const struct agent *a, const struct plain *x, struct decision *d)
{
	const struct flow_entry *flow = decision_spares(d, flow_of_tuple(a, &x->tuple, x->direction));
	if (flow != nullptr && x->kind != PLAIN_OPENING)
		return follow_flow(a, x, d, flow);
	if (flow == nullptr && !walls_want_flow(a, &x->tuple)) {
		if (logging_wants_flow(a, x->tuple.dip))
			plan_logged_flow(a, x, d);
		return DROP_NONE;
	}
	const enum flow_direction first = x->kind == PLAIN_SEGMENT ? guess_first(a->config->walls, x) : x->direction;
	enum drop_reason reason = walls_evaluate(a->config, &x->tuple, x->direction);
	// A bare RST answers a segment. After a keep-alive it would show the VM to a remote that the walls keep out.
	const bool is_bare_reset =
		x->direction == FLOW_REPLY && x->tuple.protocol == IP_PROTO_TCP && x->ip.tcp_flags == TCP_RST;
	if (reason == DROP_NONE && (first != x->direction || is_bare_reset))
		reason = walls_evaluate(a->config, &x->tuple, flow_opposite(x->direction));
	if (reason != DROP_NONE || x->kind == PLAIN_ANSWER || has_no_host(&x->tuple) || answers_denied_client(a, x))
		return reason;
	if (flow != nullptr && !flow_state_is_over(flow_entry_state(flow)))
		return follow_flow(a, x, d, flow);
	// A flow through a VIP may keep the reply's key. The packet then passes without a flow.
	d->tuple = x->tuple;
	(void)opening_plan(a, d, CLAIM_UNUSED, first_state(x) | (first == FLOW_REPLY ? FLOW_IS_SNAT : 0), OPENS_TRACKED);
	return DROP_NONE;
}

// Of a refused segment: may it be a server's, of an allowed connection that is older than the walls?
static bool may_be_older_reply(const struct agent *a, const struct plain *x)
{
	const struct agent_config *c = a->config;
	const struct flow_tuple *t = &x->tuple;
	const struct flow_key key = flow_tuple_key(t, x->direction);
	const struct ground *g = agent_config_authorization_of_dip(c, t->dip);
	if (g == nullptr || !g->had_no_groups || (x->ip.tcp_flags & (TCP_SYN | TCP_ACK)) != TCP_ACK ||
	    flow_of_key(a, key) != nullptr)
		return false;
	if (x->direction == FLOW_INBOUND && agent_config_is_served(c, t->dip, t->dip_port, IP_PROTO_TCP))
		return false;
	return opening_guess_first(t) != x->direction && walls_evaluate(c, t, flow_opposite(x->direction)) == DROP_NONE;
}

// Has the member begun this connection to a service of `walls.open`?
static bool is_open_connection(const struct agent *a, const struct flow_tuple *t)
{
	const struct flow_entry *flow = walls_is_open(a->config->walls, t) ? flow_of_tuple(a, t, FLOW_INBOUND) : nullptr;
	return flow != nullptr && flow_entry_is_begun_by_vm(flow);
}

// From outside its network, a member's DIP gets the answers of open services, and the errors of routers.
static bool is_answer_to_member(const struct agent *a, const struct packet *p, const struct plain *x)
{
	if (p->origin != FROM_NETWORK || agent_config_is_in_networks(a->config, packet_src(p), p->ip.is_ip6))
		return false;
	if (p->kind != PACKET_ERROR)
		return x->kind > PLAIN_OPENING && x->kind < PLAIN_ALONE && is_open_connection(a, &x->tuple);
	const struct flow_tuple quoted = quoted_tuple(p, x->tuple.dip);
	return agent_network_has(packet_network(a, p), flow_tuple_remote_bytes(&quoted), p->ip.is_ip6) ||
	       is_open_connection(a, &quoted);
}

// Returns true if a router reports that a TCP packet has run out of hops. While BGP withdraws a private VIP's route, the
// routers loop for a moment. That error would abort a member's new connection, whose next SYN would get through.
static bool reports_tcp_loop(const struct packet *p)
{
	if (p->kind != PACKET_ERROR || p->error.protocol != IP_PROTO_TCP)
		return false;
	const struct icmp_header *icmp = (const struct icmp_header *)(p->frame + p->ip.l4_off);
	return icmp->type == (p->ip.is_ip6 ? ICMP6_TIME_EXCEEDED : ICMP_TIME_EXCEEDED);
}

void filter_plain(const struct agent *a, const struct packet *p, struct decision *d)
{
	struct plain x;
	read_plain(p, d->dip, &x);
	if (d->walls == WALLS_ANSWER && !is_answer_to_member(a, p, &x)) {
		decide_drop(d, DROP_OUTSIDE_NETWORK);
		return;
	}
	if (d->walls == WALLS_ANSWER && a->config->hides_loops && reports_tcp_loop(p)) {
		decide_drop(d, DROP_TTL_EXPIRED);
		return;
	}
	if (x.kind == PLAIN_LATER_FRAGMENT ? agent_tracks_fragments(a)
	                                   : p->kind == PACKET_ERROR && is_error_of_flow(a, p, &x))
		return;
	const enum drop_reason reason =
		x.kind < PLAIN_ALONE ? track(a, &x, d) : walls_evaluate(a->config, &x.tuple, x.direction);
	if (reason == DROP_NONE)
		return;
	// Only the client knows. Its answer to the keep-alive begins the flow, and the server's retransmission passes.
	if ((reason == DROP_GROUP_IN || reason == DROP_GROUP_OUT || reason == DROP_ACCESS_DENIED ||
	     reason == DROP_VM_CLOSED) &&
	    x.kind == PLAIN_SEGMENT && p->status == DROP_NONE && p->segment_bytes == 0 && may_be_older_reply(a, &x)) {
		d->notes |= NOTE_KEEPALIVE;
		return;
	}
	const bool stays_forbidden = d->flow_op == OP_REVIVE;
	d->tuple = x.tuple;
	filter_refuse(d, reason);
	if (stays_forbidden)
		d->flow_op = OP_SEE;
}
