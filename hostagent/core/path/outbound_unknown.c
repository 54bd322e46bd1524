// A packet of a VM whose flow nobody here knows: it is taken over, begins with a leased port, or is refused.
#include "common/packet/martian.h"
#include "common/packet/sctp.h"
#include "common/packet/tcp_reset.h"
#include "hostagent/core/path/chained.h"
#include "hostagent/core/path/flows.h"
#include "hostagent/core/path/move_wait.h"
#include "hostagent/core/path/outbound.h"
#include "hostagent/core/path/probe_path.h"
#include "hostagent/core/path/services.h"

static struct flow_tuple tuple_of_endpoint(const struct agent_packet *p, const struct agent_endpoint *e)
{
	return (struct flow_tuple){
		.remote = p->ip.dst,
		.vip = e->vip,
		.dip = e->dip,
		.remote_port = p->ip.dst_port,
		.vip_port = e->dip_port != 0 ? e->vip_port : p->ip.src_port,
		.dip_port = p->ip.src_port,
		.protocol = p->ip.protocol,
		.remote6 = packet_remote6(p->frame, &p->ip, FLOW_REPLY),
	};
}

static bool is_known_inbound(const struct agent *a, const struct flow_tuple *tuple)
{
	struct flow_key inbound = flow_tuple_key(tuple, FLOW_INBOUND);
	return flow_table_lookup(&a->flows, &inbound, flow_table_hash(&a->flows, &inbound)) != NULL;
}

// ---- A server without connections speaks first (SIP, games, WireGuard) ----
//
// Its flow has been forgotten, or there never was one, and the remote knows the server as VIP:port. From there the packet leaves when the
// answer comes back to this host. Otherwise the VM is a client, as a time server is that asks another one from its own port: it
// leaves as all that a VM begins, for an answer to the VIP would be another VM's.

static bool answers(const struct agent_service *s, const struct agent_packet *p)
{
	if (s->access == NULL)
		return true;
	return p->ip.is_ip6 ? access_list_allows6(s->access, parsed_dst6(p->frame, &p->ip))
	                    : access_list_allows4(s->access, addr_ref_ip4(p->ip.dst));
}

static bool is_snat_vip(const struct agent_config *c, const struct agent_endpoint *e)
{
	const struct agent_snat *snat = agent_config_lookup_snat(c, e->dip);
	for (uint32_t i = 0; snat != NULL && i < snat->n_vips; i++)
		if (addr_ref_equal(c->snat_vips[snat->first_vip + i].vip, e->vip))
			return true;
	return false;
}

// Of several VIPs the highest one speaks: whose bucket is here goes before whose bucket was, then the DIP's VIP for SNAT. 0: none of
// them.
static uint32_t rank_of(const struct agent *a, const struct agent_packet *p, const struct agent_service *s)
{
	const struct flow_tuple tuple = tuple_of_endpoint(p, &s->endpoint);
	bool is_to_itself = addr_ref_equal(packet_peer(p, &p->ip), s->endpoint.vip);
	if (is_to_itself || !answers(s, p) || is_known_inbound(a, &tuple))
		return 0;
	const enum chained_way way = chained_way_back(a, &tuple);
	return way == CHAINED_NOT_BACK ? 0 : 2 * (uint32_t)way + is_snat_vip(a->config, &s->endpoint);
}

static bool is_lower(const struct agent *a, const struct agent_endpoint *e, const struct agent_endpoint *other)
{
	if (addr_ref_equal(e->vip, other->vip))
		return be16_to(e->vip_port) < be16_to(other->vip_port);
	if (addr_ref_is_ip6(e->vip))
		return memcmp(agent_addr6(a, e->vip), agent_addr6(a, other->vip), IP6_ADDR_BYTES) < 0;
	return be32_to(addr_ref_ip4(e->vip)) < be32_to(addr_ref_ip4(other->vip));
}

struct speaker {
	const struct agent_endpoint *endpoint;
	uint32_t rank;
};

// Among the services under this port of the DIP: the packet's, or 0 for those with a range.
static void find_speaker_at(const struct agent *a, const struct agent_packet *p, be16 port, struct speaker *best)
{
	uint32_t n;
	const struct agent_service *services =
		agent_config_find_services(a->config, p->ip.src, port, ip_protocol_of_endpoint(p->ip.protocol), &n);
	for (uint32_t i = 0; i < n; i++) {
		const struct agent_endpoint *e = &services[i].endpoint;
		if (services[i].last_port != 0 && !agent_service_has_in_range(&services[i], p->ip.src_port))
			continue;
		uint32_t rank = rank_of(a, p, &services[i]);
		if (rank < best->rank || (rank == best->rank && best->endpoint != NULL && !is_lower(a, e, best->endpoint)))
			continue;
		*best = (struct speaker){ .endpoint = e, .rank = rank };
	}
}

// A range may hold the ports from which the VM is a client. It keeps its own address towards the inside.
COLD_PATH static const struct agent_endpoint *find_speaker(const struct agent *a, const struct agent_packet *p)
{
	struct speaker best = { .rank = 1 };
	// To a group, say. Over IPv6 outbound.c has dropped it.
	if ((!p->ip.is_ip6 && ip4_is_martian(addr_ref_ip4(p->ip.dst))) || dhcp_path_is_renewal(&p->ip))
		return NULL;
	find_speaker_at(a, p, p->ip.src_port, &best);
	if (a->config->ranges.n > 0 && !outbound_is_to_inside(a, p, &p->ip))
		find_speaker_at(a, p, 0, &best);
	return best.endpoint;
}

// ---- TCP in the middle of a connection ----

// The state of a TCP connection was lost, but the VM still has it. It is taken over when there is no doubt whose it is: one
// endpoint uses this DIP:port, the packet is no beginning, and the peer is none of the data centre, which would speak to
// the DIP itself. (A plain connection from elsewhere is known: inbound.c remembered it.) Sending such a packet as it is
// would be worse than losing it: the client answers a stranger with a RST, and that kills the VM's connection.
static const struct agent_endpoint *find_owner(const struct agent *a, const struct agent_packet *p,
                                               struct agent_endpoint *room)
{
	if (agent_config_count_users(a->config, p->ip.src, p->ip.src_port, IP_PROTO_TCP, room) != 1)
		return NULL;
	const struct flow_tuple tuple = tuple_of_endpoint(p, room);
	// The client's connection to the VIP may be another VM's by now.
	return is_known_inbound(a, &tuple) ? NULL : room;
}

// From a port that an endpoint uses.
APART static struct flow_entry *adopt_served(struct agent *a, struct agent_packet *p)
{
	struct agent_endpoint room;
	if (move_wait_drops(a, p, p->ip.src, MOVE_WAIT_EARLY))
		return NULL;
	if (packet_is_to_cluster(a, p, &p->ip) || (whole_any(a) && whole_of_sender(a, p, &p->ip) != NULL) ||
	    (a->has_self_calls && self_call_flow_of_reply(a, p) != NULL))
		return NULL;
	const bool is_tcp = p->ip.protocol == IP_PROTO_TCP;
	const struct agent_endpoint *e = is_tcp ? find_owner(a, p, &room) : find_speaker(a, p);
	if (e == NULL)
		return NULL;
	const struct flow_tuple tuple = tuple_of_endpoint(p, e);
	if (outbound_is_walled(a, p)) { // nothing shows that the remote began it, so both directions must be allowed
		if (!is_tcp && walls_judge_in(a->config->walls, &tuple, 0) != DROP_NONE)
			return NULL; // the VM is a client then
		if (!walled_admits(a, p, &tuple, FLOW_INBOUND) || !walled_admits(a, p, &tuple, FLOW_REPLY))
			return NULL;
	}
	if (agent_flows_make_room(a, tuple.dip) != DROP_NONE)
		return NULL;
	struct flow_entry *flow =
		flow_table_insert(&a->flows, &tuple, flow_state_first(tuple.protocol, FLOW_REPLY, p->ip.tcp_flags));
	if (flow == NULL)
		return NULL;
	agent_flow_began(a, flow);
	counter_add(is_tcp ? &a->counters.flows_adopted : &a->counters.flows_begun_by_service, 1);
	return flow;
}

struct flow_entry *outbound_adopt(struct agent *a, struct agent_packet *p)
{
	if (tcp_is_syn(p->ip.tcp_flags))
		return NULL;
	struct flow_entry *flow =
		p->ip.protocol == IP_PROTO_UDP && a->config->services.n > 0 ? other_port_follow(a, p) : NULL;
	if (flow != NULL)
		return flow;
	const bool is_served =
		agent_config_is_served(a->config, p->ip.src, p->ip.src_port, ip_protocol_of_endpoint(p->ip.protocol));
	return __builtin_expect(is_served, 0) ? adopt_served(a, p) : NULL;
}

// The packet becomes the answer to it, for the VM that sent it: a connection attempt gets a RST at once, all else an ICMP
// error, so many a second.
static void refuse(struct agent *a, struct agent_packet *p, enum drop_reason reason)
{
	verdict_drop(a, p, reason);
	if (p->ip.protocol == IP_PROTO_TCP) {
		if ((p->ip.tcp_flags & TCP_RST) != 0)
			return;
		p->ip.l3_bytes = (uint16_t)tcp_write_reset(p->frame, &p->ip);
	} else {
		if (a->snat == NULL || !snat_take_answer(a->snat, p->ip.src))
			return;
		struct icmp_answer answer = icmp_answer_make(&p->ip, ICMP_SAYS_PROHIBITED, 0);
		p->ip.l3_bytes = (uint16_t)icmp_write_answer(p->frame, &p->ip, &answer);
		p->frame -= icmp_error_bytes(&p->ip);
	}
	verdict_to_vm(a, p, p->port);
	if (p->verdict == AGENT_TO_VM)
		counter_add(&a->counters.snat_answered, 1);
}

// Gives the packet's new flow a leased port. NULL: it has its verdict, as there is none now.
static struct flow_entry *begin_snat(struct agent *a, struct agent_packet *p, const struct agent_snat *policy)
{
	if (move_wait_drops(a, p, p->ip.src, MOVE_WAIT_EARLY))
		return NULL;
	struct flow_tuple tuple = outbound_tuple(p);
	if (outbound_is_walled(a, p) && !walled_admits(a, p, &tuple, FLOW_REPLY))
		return NULL;
	enum drop_reason no_room = a->snat == NULL ? DROP_SNAT_EXHAUSTED : agent_flows_make_room(a, p->ip.src);
	if (no_room != DROP_NONE) {
		verdict_drop(a, p, no_room);
		return NULL;
	}
	struct snat_choice choice;
	const struct flow_table *flows = a->looks_at != NULL ? a->looks_at : &a->flows;
	enum snat_outcome outcome = snat_choose(a->snat, flows, a->config, policy, &tuple, p->held_too_long, &choice);
	if (outcome == SNAT_HELD) {
		p->verdict = AGENT_HOLD;
		p->hold_slot = choice.slot;
		if (!p->was_held)
			counter_add(&a->counters.snat_held, 1);
		return NULL;
	}
	if (outcome == SNAT_REFUSED) {
		refuse(a, p, p->held_too_long ? DROP_SNAT_HOLD_TIMEOUT : DROP_SNAT_EXHAUSTED);
		return NULL;
	}
	uint32_t state = flow_state_begun(tuple.protocol, tuple.remote_port) | FLOW_IS_SNAT;
	struct flow_entry *flow = flow_table_insert_hashed(&a->flows, &tuple, state, choice.inbound_hash, p->hash);
	if (flow == NULL) {
		verdict_drop(a, p, DROP_FLOW_TABLE_FULL);
		return NULL;
	}
	if (a->looks_at == NULL)
		snat_flow_began(a->snat, &tuple, &choice);
	agent_flow_began(a, flow);
	counter_add(&a->counters.snat_flows, 1);
	if (a->fastpath != NULL)
		fastpath_on_begun(a, p, flow);
	return flow;
}

static bool has_snat_port(const struct parsed *ip)
{
	return ip->protocol == IP_PROTO_TCP || ip->protocol == IP_PROTO_UDP || packet_is_icmp(ip);
}

// SCTP has ports in flows of SNAT only, so that each of its packets comes here, and has its port rewritten. Other protocols cannot
// share an address; nor can fragments of SCTP, whose checksum covers the whole.
COLD_PATH static struct flow_entry *begin_other(struct agent *a, struct agent_packet *p,
                                                const struct agent_snat *policy)
{
	if (!sctp_has_ports(&p->ip) || packet_is_piece(p, p->ip.is_ip6)) {
		refuse(a, p, DROP_SNAT_UNSUPPORTED);
		return NULL;
	}
	p->ip.src_port = sctp_header_of(p->frame, &p->ip)->src_port;
	p->ip.dst_port = sctp_header_of(p->frame, &p->ip)->dst_port;
	if (p->ip.src_port == 0 || p->ip.dst_port == 0) { // no packet has them (RFC 9260 section 3.1)
		verdict_drop(a, p, DROP_SNAT_UNSUPPORTED);
		return NULL;
	}
	const struct flow_key key = packet_key(p->frame, &p->ip, FLOW_REPLY);
	p->hash = flow_table_hash(&a->flows, &key);
	struct flow_entry *flow = flow_table_lookup(&a->flows, &key, p->hash);
	if (flow != NULL)
		agent_flow_touch(a, flow, FLOW_REPLY, 0);
	else
		flow = begin_snat(a, p, policy);
	if (flow != NULL)
		sctp_rewrite_ports(p->frame, &p->ip, flow->vip_port, flow->remote_port);
	return flow;
}

// What the agent answers itself, or gives back to the VM. False: it is none of that.
static bool take_own(struct agent *a, struct agent_packet *p)
{
	struct flow_entry *flow = a->has_self_calls ? self_call_flow_of_reply(a, p) : NULL;
	if (flow != NULL)
		self_call_reply(a, p, flow);
	else if (probe_path_is_destination(a, p->frame, &p->ip))
		probe_path_answer(a, p, p->ip, DROP_NONE);
	else if (dhcp_path_is_renewal(&p->ip))
		dhcp_path_take(a, p);
	else
		return false;
	return true;
}

COLD_PATH struct flow_entry *outbound_begin(struct agent *a, struct agent_packet *p)
{
	if (p->reason != DROP_NONE || take_own(a, p))
		return NULL;
	const struct agent_snat *policy = outbound_snat(a, p, &p->ip);
	if (policy == NULL) {
		outbound_forward_plain(a, p);
		return NULL;
	}
	if (!p->ip.is_ip6 && ip4_is_martian(addr_ref_ip4(p->ip.dst))) {
		verdict_drop(a, p, DROP_BAD_DESTINATION);
		return NULL;
	}
	if (!has_snat_port(&p->ip))
		return begin_other(a, p, policy);
	if (p->ip.protocol == IP_PROTO_TCP && !tcp_is_syn(p->ip.tcp_flags)) {
		if (!move_wait_drops(a, p, p->ip.src, MOVE_WAIT_LATE))
			refuse(a, p, DROP_SNAT_NO_FLOW);
		return NULL;
	}
	return begin_snat(a, p, policy);
}

// A connection to the DIP itself. To the outside a SNATed DIP has none: what came from there came by mistake.
COLD_PATH void outbound_forward_known_plain(struct agent *a, struct agent_packet *p, const struct flow_entry *flow)
{
	if (outbound_snat(a, p, &p->ip) != NULL)
		refuse(a, p, DROP_SNAT_NO_FLOW);
	else if (walled_is_settled(&p->ip, flow))
		outbound_forward_admitted(a, p);
	else
		outbound_forward_plain(a, p);
}
