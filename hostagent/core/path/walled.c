#include "hostagent/core/path/walled.h"

#include "common/packet/martian.h"
#include "common/packet/tcp_reset.h"
#include "hostagent/core/path/flows.h"

COLD_PATH void walled_refuse(struct agent *a, struct agent_packet *p, uint16_t port, const struct flow_tuple *t,
                             enum drop_reason reason)
{
	verdict_drop(a, p, reason);
	if (a->refusals == NULL)
		return;
	const bool is_in = reason == DROP_GROUP_IN || reason == DROP_ACCESS_DENIED;
	struct refusal_kind kind = { .protocol = t->protocol, .direction = is_in ? RULE_IN : RULE_OUT, .reason = reason };
	addr_handles_expand(agent_handles(a), t->dip, kind.dip.bytes);
	if (t->remote6 != NULL)
		memcpy(kind.remote.bytes, t->remote6, IP6_ADDR_BYTES);
	else
		kind.remote = ip_addr_from_v4(addr_ref_ip4(t->remote));
	if (ip_protocol_is_icmp(t->protocol))
		kind.protocol = TRAFFIC_ICMP;
	else
		kind.port = be16_to(is_in ? t->dip_port : t->remote_port);
	refusal_log_note(&a->refusals[port], &kind, packet_count(p), a->now);
	const struct dip_wall *d = walls_find_dip(a->config->walls, t->dip);
	for (uint32_t i = 0; (reason == DROP_GROUP_IN || reason == DROP_GROUP_OUT) && i < d->n_tallies; i++)
		counter_add(is_in ? &d->tallies[i]->refusals.n_in : &d->tallies[i]->refusals.n_out, packet_count(p));
}

// `first`: the direction of the connection's first packet.
static enum drop_reason judge(const struct agent_config *c, const struct flow_tuple *t, enum flow_direction first)
{
	if (first == FLOW_REPLY)
		return walls_judge_out(c->walls, t);
	struct agent_endpoint ignored;
	const uint32_t n_endpoints =
		c->walls->n_lists == 0
			? 0
			: agent_config_count_users(c, t->dip, t->dip_port, ip_protocol_of_endpoint(t->protocol), &ignored);
	return walls_judge_in(c->walls, t, n_endpoints);
}

static enum flow_direction first_direction(const struct flow_entry *e)
{
	return flow_entry_is_begun_by_vm(e) ? FLOW_REPLY : FLOW_INBOUND;
}

static enum flow_direction opposite(enum flow_direction direction)
{
	return direction == FLOW_INBOUND ? FLOW_REPLY : FLOW_INBOUND;
}

// ---- Connections without translation ----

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

static enum plain_kind read_kind(const uint8_t *frame, struct parsed *ip, enum drop_reason parsed)
{
	struct fragment fragment;
	if (parsed == DROP_FRAGMENT && fragment_parse(frame, ip, &fragment) == DROP_NONE) {
		if (fragment.begin != 0)
			return PLAIN_LATER_FRAGMENT;
		fragment_read_ports(frame, ip);
	} else if (parsed != DROP_NONE) {
		return PLAIN_ALONE;
	}
	if (ip_protocol_is_icmp(ip->protocol))
		return read_icmp(frame, ip);
	if (ip->protocol != IP_PROTO_TCP)
		return ip_protocol_is_tunnel(ip->protocol) ? PLAIN_ALONE : PLAIN_DATAGRAM;
	if ((ip->tcp_flags & TCP_RST) != 0)
		return PLAIN_ANSWER;
	return tcp_is_syn(ip->tcp_flags) ? PLAIN_OPENING : PLAIN_SEGMENT;
}

// Returns what the parser said.
static enum drop_reason read_plain(const struct agent *a, const struct agent_packet *p, struct plain *x)
{
	const bool is_in = x->direction == FLOW_INBOUND;
	struct parsed *ip = &x->ip;
	const enum drop_reason parsed =
		frame_parse(p->frame, (uint32_t)p->ip.l3_off + p->ip.l3_bytes, p->ip.l3_off, p->ip.is_ip6, ip);
	if (ip->is_ip6 && is_in)
		parsed_handle_inbound(a, p->frame, ip);
	else if (ip->is_ip6)
		(void)parsed_handle_outbound(a, p->frame, ip);
	x->kind = read_kind(p->frame, ip, parsed);
	x->tuple.remote = is_in ? ip->src : ip->dst;
	x->tuple.vip = x->tuple.dip = is_in ? ip->dst : ip->src;
	x->tuple.remote_port = is_in ? ip->src_port : ip->dst_port;
	x->tuple.vip_port = x->tuple.dip_port = is_in ? ip->dst_port : ip->src_port;
	x->tuple.protocol = ip->protocol;
	x->tuple.remote6 = packet_remote6(p->frame, ip, x->direction);
	return parsed;
}

static struct flow_entry *find(const struct agent *a, const struct flow_key *key)
{
	return flow_table_lookup(&a->flows, key, flow_table_hash(&a->flows, key));
}

static struct addr_ref peer_of(const struct agent *a, const struct flow_tuple *t)
{
	return t->remote6 != NULL ? agent_lookup_handle(a, t->remote6) : t->remote;
}

// Clients whom the lists of a whole VIP let in get no flow, as each packet to the VIP is judged. Those inside may use the DIP, and be refused later.
static bool needs_flow(const struct agent *a, const struct flow_tuple *t)
{
	const struct agent_config *c = a->config;
	if (walls_need_flow(c->walls, t))
		return true;
	return walls_find_dip(c->walls, t->dip)->has_vm_lists &&
	       (t->remote6 != NULL ? agent_config_is_inside6(c, t->remote6, peer_of(a, t))
	                           : agent_config_is_inside(c, addr_ref_ip4(t->remote)));
}

// An error may come from any router, also about a connection that needs no flow.
static bool is_error_of_flow(const struct agent *a, const uint8_t *frame, const struct plain *x)
{
	struct icmp_error error;
	if (!packet_is_icmp(&x->ip) || !error_read(a, frame, &x->ip, x->direction, &error))
		return false;
	const struct flow_key key = error_key(frame, &error, x->direction);
	const struct flow_entry *flow = find(a, &key);
	if (flow != NULL)
		return !flow_entry_is_forbidden(flow);
	const struct flow_tuple quoted = { .remote = error.dst,
		                               .vip = error.src,
		                               .dip = error.src,
		                               .remote_port = error.dst_port,
		                               .vip_port = error.src_port,
		                               .dip_port = error.src_port,
		                               .protocol = error.protocol,
		                               .remote6 = key.remote6 };
	return x->direction == FLOW_INBOUND && !needs_flow(a, &quoted);
}

// The higher it is, the likelier the port is a client's. Linux connects from even ports of 32768 to 60999. Privileged clients, such as those of NFS,
// take one of 600 to 1023, where few services listen: IPP, LDAP, DNS over TLS, rsync, and FTP and mail over TLS.
static uint32_t client_rank(be16 wire_port)
{
	const uint32_t port = be16_to(wire_port);
	const bool is_service = port == 631 || port == 636 || port == 853 || port == 873 || (port >= 989 && port <= 995);
	if (port >= 600 && port < 1024 && !is_service)
		return 32767;
	return port >= 32768 && port <= 60999 && port % 2 == 0 ? port + UINT16_MAX : port;
}

// Who began a TCP connection that is older than the walls.
static enum flow_direction first_by_ports(const struct flow_tuple *t)
{
	return client_rank(t->dip_port) > client_rank(t->remote_port) ? FLOW_REPLY : FLOW_INBOUND;
}

// A segment that the rules let in needs no guess, unless it would reopen a VM's connection to the infrastructure.
static enum flow_direction guess_first(const struct walls *w, const struct plain *x)
{
	if (x->direction == FLOW_INBOUND && !walls_is_infrastructure(w, &x->tuple))
		return FLOW_INBOUND;
	return first_by_ports(&x->tuple);
}

static enum flow_state first_state(const struct plain *x)
{
	if (x->direction == FLOW_REPLY && x->kind != PLAIN_SEGMENT)
		return flow_state_begun(x->tuple.protocol, x->tuple.remote_port);
	return packet_is_icmp(&x->ip) ? FLOW_PINGED : flow_state_first(x->tuple.protocol, x->direction, x->ip.tcp_flags);
}

// A flow through a VIP may have the reply's key. It stays unless it is over, and the packet passes without a flow.
static enum drop_reason begin_flow(struct agent *a, const struct plain *x, enum flow_direction first)
{
	const struct flow_key back = flow_tuple_key(&x->tuple, opposite(x->direction));
	struct flow_entry *other = find(a, &back);
	if (other != NULL && !flow_state_is_over(flow_entry_state(other)) && !flow_entry_is_guess(other))
		return DROP_NONE;
	if (other != NULL)
		agent_flow_remove(a, other);
	const enum drop_reason no_room = agent_flows_make_room(a, x->tuple.dip);
	if (no_room != DROP_NONE)
		return no_room;
	const struct flow_entry *flow =
		flow_table_insert(&a->flows, &x->tuple, first_state(x) | (first == FLOW_REPLY ? FLOW_IS_SNAT : 0));
	if (flow == NULL)
		return DROP_FLOW_TABLE_FULL;
	agent_flow_began(a, flow);
	counter_add(&a->counters.flows_tracked, 1);
	return DROP_NONE;
}

static enum drop_reason follow_flow(struct agent *a, const struct plain *x, struct flow_entry *flow)
{
	if (flow_entry_is_forbidden(flow)) {
		const enum drop_reason reason = judge(a->config, &x->tuple, first_direction(flow));
		flow_entry_see(&a->flows, flow);
		if (reason != DROP_NONE)
			return reason;
		agent_flow_turn(a, flow, x->tuple.protocol == IP_PROTO_TCP ? FLOW_ESTABLISHED : FLOW_UDP);
	}
	agent_flow_touch(a, flow, x->direction, x->ip.tcp_flags);
	return DROP_NONE;
}

// Datagrams of known DIPs to an endpoint's port have no flow while it has no lists. The server's next answer must not let such a client back in.
// A remote with the service's own port is a peer, to which the VM may well be a client.
static bool answers_denied_client(const struct agent *a, const struct plain *x)
{
	const struct flow_tuple *t = &x->tuple;
	return x->direction == FLOW_REPLY && t->protocol == IP_PROTO_UDP && t->remote_port != t->dip_port &&
	       agent_config_lookup_service(a->config, t->dip, t->dip_port, IP_PROTO_UDP) != NULL &&
	       agent_config_is_of_cluster(a->config, peer_of(a, t), t->remote6) &&
	       judge(a->config, t, FLOW_INBOUND) == DROP_ACCESS_DENIED;
}

static enum drop_reason track(struct agent *a, const struct plain *x)
{
	const struct flow_key key = flow_tuple_key(&x->tuple, x->direction);
	struct flow_entry *flow = find(a, &key);
	if (flow != NULL && x->kind != PLAIN_OPENING)
		return follow_flow(a, x, flow);
	if (flow == NULL && !needs_flow(a, &x->tuple))
		return DROP_NONE;
	const enum flow_direction first = x->kind == PLAIN_SEGMENT ? guess_first(a->config->walls, x) : x->direction;
	enum drop_reason reason = judge(a->config, &x->tuple, x->direction);
	// A bare RST answers a segment. After a keep-alive it would show the VM to a remote that the walls keep out.
	const bool is_bare_reset =
		x->direction == FLOW_REPLY && x->tuple.protocol == IP_PROTO_TCP && x->ip.tcp_flags == TCP_RST;
	if (reason == DROP_NONE && (first != x->direction || is_bare_reset))
		reason = judge(a->config, &x->tuple, opposite(x->direction));
	const bool has_no_host = x->tuple.remote6 == NULL && ip4_is_martian(addr_ref_ip4(x->tuple.remote));
	if (reason != DROP_NONE || x->kind == PLAIN_ANSWER || has_no_host || answers_denied_client(a, x))
		return reason;
	if (flow != NULL && !flow_state_is_over(flow_entry_state(flow)))
		return follow_flow(a, x, flow);
	if (flow != NULL)
		agent_flow_remove(a, flow);
	return begin_flow(a, x, first);
}

// Of a refused segment: may it be a server's, of an allowed connection that is older than the walls?
static bool may_be_older_reply(const struct agent *a, const struct plain *x)
{
	const struct agent_config *c = a->config;
	const struct flow_tuple *t = &x->tuple;
	const struct flow_key key = flow_tuple_key(t, x->direction);
	const struct ground *g = agent_config_ground_of_dip(c, t->dip);
	if (g == NULL || !g->had_no_groups || (x->ip.tcp_flags & (TCP_SYN | TCP_ACK)) != TCP_ACK || find(a, &key) != NULL)
		return false;
	if (x->direction == FLOW_INBOUND && agent_config_is_served(c, t->dip, t->dip_port, IP_PROTO_TCP))
		return false;
	return first_by_ports(t) != x->direction && judge(c, t, opposite(x->direction)) == DROP_NONE;
}

// Only the client knows. It gets an empty keep-alive in the segment's place (RFC 9293 section 3.8.4). Its answer begins the flow, and the server's
// retransmission passes.
static void turn_into_keepalive(struct agent *a, struct agent_packet *p, const struct parsed *ip)
{
	uint8_t *packet = p->frame + ip->l3_off;
	const struct tcp_header *old = (const struct tcp_header *)(p->frame + ip->l4_off);
	const struct tcp_header tcp = { .src_port = old->src_port,
		                            .dst_port = old->dst_port,
		                            .seq = be32_from(be32_to(old->seq) - 1),
		                            .ack = old->ack,
		                            .flags = TCP_ACK,
		                            .window = old->window };
	const uint32_t n_bytes =
		ip->is_ip6 ? tcp_write_segment6(packet, parsed_src6(p->frame, ip), parsed_dst6(p->frame, ip), &tcp)
				   : tcp_write_segment(packet, addr_ref_ip4(ip->src), addr_ref_ip4(ip->dst), &tcp);
	p->len = ip->l3_off + n_bytes;
	p->ip.l3_bytes = (uint16_t)n_bytes;
	p->ip.l4_off = (uint16_t)(p->len - sizeof tcp);
	p->ip.tcp_flags = TCP_ACK;
	counter_add(&a->counters.wall_keepalives, 1);
}

bool walled_passes_plain(struct agent *a, struct agent_packet *p, uint16_t port, enum flow_direction direction)
{
	struct plain x = { .direction = direction };
	const bool is_whole = read_plain(a, p, &x) == DROP_NONE;
	if (x.kind == PLAIN_LATER_FRAGMENT ? a->fragments != NULL
	                                   : x.kind == PLAIN_ALONE && is_whole && is_error_of_flow(a, p->frame, &x))
		return true;
	const enum drop_reason reason = x.kind < PLAIN_ALONE ? track(a, &x) : judge(a->config, &x.tuple, direction);
	if ((reason == DROP_GROUP_IN || reason == DROP_GROUP_OUT || reason == DROP_ACCESS_DENIED) &&
	    x.kind == PLAIN_SEGMENT && is_whole && p->segment_bytes == 0 && may_be_older_reply(a, &x)) {
		turn_into_keepalive(a, p, &x.ip);
		return true;
	}
	if (reason == DROP_FLOW_TABLE_FULL || reason == DROP_DIP_FLOWS_FULL)
		verdict_drop(a, p, reason);
	else if (reason != DROP_NONE)
		walled_refuse(a, p, port, &x.tuple, reason);
	return reason == DROP_NONE;
}

// ---- When the walls change ----

// Might the next packet of a flow that is removed pass for that of an allowed connection in the other direction? An echo reply begins none.
static bool could_reopen(const struct agent_config *c, const struct flow_entry *e, const struct flow_tuple *t)
{
	if (!addr_ref_equal(e->vip, e->dip) || ip_protocol_is_icmp(t->protocol))
		return false;
	return !flow_entry_is_evictable(e) ||
	       (t->protocol != IP_PROTO_TCP && judge(c, t, opposite(first_direction(e))) == DROP_NONE);
}

bool walled_end_if_forbidden(struct agent *a, struct flow_entry *e, const struct flow_tuple *t)
{
	if (flow_entry_is_forbidden(e) || judge(a->config, t, first_direction(e)) == DROP_NONE)
		return false;
	counter_add(&a->counters.flows_forbidden, 1);
	if (could_reopen(a->config, e, t))
		agent_flow_turn(a, e, t->protocol == IP_PROTO_TCP ? FLOW_FORBIDDEN : FLOW_UDP_FORBIDDEN);
	else
		agent_flow_remove(a, e);
	return true;
}

// ---- The way out ----

// What a VM sends from a VIP on its interface counts for that VIP's DIP.
static void note_sender_as_is(const struct agent *a, const uint8_t *frame, uint32_t len, struct sender *sender)
{
	const bool is_ip6 = len >= ETH_BYTES + IP6_BYTES && frame_ether_type(frame) == be16_from(ETHER_IP6);
	const struct agent_whole *w =
		len < ETH_BYTES + IP4_BYTES
			? NULL
			: whole_map_find_vip(&a->config->wholes, agent_handles(a), frame + ETH_BYTES + (is_ip6 ? 8 : 12), is_ip6);
	if (w != NULL)
		sender->dip = w->dip;
}

void walled_note_senders(const struct agent *a, const struct agent_packet *packets, uint32_t n,
                         struct sender *ret_senders)
{
	for (uint32_t i = 0; i < n; i++) {
		const struct agent_packet *p = &packets[i];
		const uint32_t len = p->len & ~AGENT_LARGE;
		ret_senders[i] = (struct sender){ .port = p->port };
		if (len >= ETH_BYTES + IP6_BYTES && frame_ether_type(p->frame) == be16_from(ETHER_IP6))
			ret_senders[i].dip = agent_lookup_handle(a, ((const struct ip6_header *)(p->frame + ETH_BYTES))->src);
		else if (len >= ETH_BYTES + IP4_BYTES)
			ret_senders[i].dip = addr_ref_of_ip4(((const struct ip4_header *)(p->frame + ETH_BYTES))->src);
		if (a->config->wholes.n > 0)
			note_sender_as_is(a, p->frame, len, &ret_senders[i]);
	}
}

void walled_limit(struct agent *a, struct agent_packet *packets, uint32_t n, const struct sender *senders)
{
	for (uint32_t i = 0; i < n; i++) {
		struct agent_packet *p = &packets[i];
		if (p->verdict != AGENT_TO_UPLINK && (p->verdict != AGENT_TO_VM || p->port == senders[i].port))
			continue;
		const struct dip_wall *d = walls_find_dip(a->config->walls, senders[i].dip);
		const uint32_t n_bytes =
			p->len - ETH_BYTES + (p->segment_bytes != 0 ? (p->n_packets - 1u) * p->header_bytes : 0);
		const struct shaper_offer offer = { .lane = shaper_lane_of(senders[i].port, addr_ref_is_ip6(senders[i].dip)),
			                                .prices = { d->packet_price, d->bits_price },
			                                .n_packets = packet_count(p),
			                                .n_bytes = n_bytes };
		if (shaper_pass(&a->shaper, &offer, a->now))
			continue;
		const enum drop_reason reason = shaper_refusal(&a->shaper, offer.lane);
		if (reason != DROP_NONE)
			verdict_drop(a, p, reason);
		else
			p->hold_slot = (uint16_t)(1 + offer.lane);
	}
}
