#include "hostagent/core/path/resolve/adoption.h"

#include "hostagent/core/path/conntrack/failover.h"
#include "hostagent/core/path/conntrack/opening.h"
#include "hostagent/core/path/conntrack/owners.h"
#include "hostagent/core/path/resolve/plain.h"

#include "hostagent/core/path/packet/read_only.h"

static struct flow_tuple tuple_of_endpoint(const struct packet *p, const struct agent_endpoint *e)
{
	return (struct flow_tuple){
		.remote = p->ip.dst,
		.vip = e->vip,
		.dip = e->dip,
		.remote_port = p->ip.dst_port,
		.vip_port = e->dip_port != 0 && !e->as_is ? e->vip_port : p->ip.src_port,
		.dip_port = p->ip.src_port,
		.protocol = p->ip.protocol,
		.as_is = e->as_is,
		.remote6 = packet_remote6(p->frame, &p->ip, FLOW_REPLY),
	};
}

static bool is_known_inbound(const struct agent *a, const struct flow_tuple *tuple)
{
	return flow_of_tuple(a, tuple, FLOW_INBOUND) != nullptr;
}

static bool is_reachable(const struct agent *a, const struct packet *p, const struct agent_endpoint *e)
{
	return network_allows_destination(a, p, agent_addr_bytes(a, &e->vip));
}

// A shared machine's kernel sends nothing but replies to the agent.
static bool is_reply(const struct agent *a, const struct packet *p)
{
	return p->port == a->config->machine_port;
}

// ---- A server without connections speaks first (SIP, games, WireGuard) ----
//
// Its flow has been forgotten, or there never was one, and the remote knows the server as VIP:port. From there the packet leaves when the
// answer comes back to this host. Otherwise the VM is a client, as a time server is that asks another one from its own port: it
// leaves as all that a VM begins, for an answer to the VIP would be another VM's.

static bool answers(const struct agent_service *s, const struct packet *p)
{
	if (s->access == nullptr)
		return true;
	return p->ip.is_ip6 ? access_list_allows6(s->access, parsed_dst6(p->frame, &p->ip))
	                    : access_list_allows4(s->access, addr_ref_ip4(p->ip.dst));
}

static bool is_snat_vip(const struct agent_config *c, const struct agent_endpoint *e)
{
	const struct agent_snat *policy = agent_config_lookup_snat(c, e->dip);
	for (uint32_t i = 0; policy != nullptr && i < policy->n_vips; i++)
		if (addr_ref_equal(c->snat_vips[policy->first_vip + i].vip, e->vip))
			return true;
	return false;
}

// Of several VIPs the highest one speaks: whose bucket is here goes before whose bucket was, then the DIP's VIP for SNAT. 0: none of
// them. A passive backend ranks last, and its packet is dropped.
static uint32_t rank_of(const struct agent *a, const struct packet *p, const struct agent_service *s)
{
	const struct flow_tuple tuple = tuple_of_endpoint(p, &s->endpoint);
	bool is_to_itself = addr_ref_equal(p->peer, s->endpoint.vip);
	if (is_to_itself || !answers(s, p) || !is_reachable(a, p, &s->endpoint) || is_known_inbound(a, &tuple))
		return 0;
	const enum chain_way way = chain_way_back(a, &tuple);
	if (failover_mode(a, &tuple) != MODE_ACTIVE)
		return way != CHAIN_NOT_BACK || is_reply(a, p);
	return way == CHAIN_NOT_BACK ? 0 : 2 * (uint32_t)way + is_snat_vip(a->config, &s->endpoint);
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
static void find_speaker_at(const struct agent *a, const struct packet *p, be16 port, struct speaker *best)
{
	uint32_t n;
	const struct agent_service *services =
		agent_config_find_services(a->config, p->dip, port, ip_protocol_of_endpoint(p->ip.protocol), &n);
	for (uint32_t i = 0; i < n; i++) {
		const struct agent_endpoint *e = &services[i].endpoint;
		if (services[i].last_port != 0 && !agent_service_has_in_range(&services[i], p->ip.src_port))
			continue;
		if (!addr_ref_equal(p->ip.src, e->as_is ? e->vip : e->dip))
			continue;
		uint32_t rank = rank_of(a, p, &services[i]);
		if (rank < best->rank || (rank == best->rank && best->endpoint != nullptr && !is_lower(a, e, best->endpoint)))
			continue;
		*best = (struct speaker){ .endpoint = e, .rank = rank };
	}
}

// A range may hold the ports from which the VM is a client. It keeps its own address towards the inside.
COLD_PATH static const struct agent_endpoint *find_speaker(const struct agent *a, const struct packet *p)
{
	struct speaker best = { .rank = 1 };
	if (packet_is_to_martian(p)) // to a group, say
		return nullptr;
	find_speaker_at(a, p, p->ip.src_port, &best);
	if (a->config->ranges.n > 0 && (packet_is_from_vip(p) || !packet_keeps_dip(a, p)))
		find_speaker_at(a, p, 0, &best);
	return best.endpoint;
}

// ---- TCP in the middle of a connection ----

// The state of a TCP connection was lost, but the VM still has it. It is taken over when there is no doubt whose it is: one
// endpoint uses this DIP:port, the packet is no beginning, and the peer is none of the data centre, which would speak to
// the DIP itself. (A plain connection from elsewhere is known: plain.c remembered it.) Sending such a packet as it is
// would be worse than losing it: the client answers an unknown source with a RST, which kills the VM's connection.
static const struct agent_endpoint *find_owner(const struct agent *a, const struct packet *p,
                                               struct agent_endpoint *room)
{
	if (agent_config_count_users(a->config, p->ip.src, p->ip.src_port, IP_PROTO_TCP, room) != 1)
		return nullptr;
	return is_reachable(a, p, room) ? room : nullptr;
}

// Resolves a packet whose client has a connection from the same port to another VM by now. Where that is usual, because
// the endpoint balances by load, the packet is a late one of the earlier connection, and must not leave untranslated.
static bool drop_if_replaced(const struct agent *a, struct decision *d, const struct flow_entry *later)
{
	const struct endpoint_owners *owners = chain_owners_of_flow(a, later);
	return owners != nullptr && owners->history.has_candidates && decide_drop(d, DROP_FLOW_CONFLICT);
}

static bool has_affinity(const struct agent_config *c, const struct flow_tuple *t)
{
	const struct agent_endpoint *e =
		agent_config_lookup_endpoint(c, t->vip, t->vip_port, ip_protocol_of_endpoint(t->protocol), t->dip);
	return e != nullptr && e->keeps_clients;
}

static bool adopt(const struct agent *a, const struct packet *p, struct decision *d, const struct agent_endpoint *e)
{
	const bool is_tcp = p->ip.protocol == IP_PROTO_TCP;
	const bool has_walls = walls_are_concerned(a, p, p->port);
	d->tuple = tuple_of_endpoint(p, e);
	const struct flow_entry *later = flow_of_tuple(a, &d->tuple, FLOW_INBOUND);
	if (later != nullptr)
		return drop_if_replaced(a, d, later);
	if (has_walls && !is_tcp && walls_evaluate_in(a->config->walls, &d->tuple, 0) != DROP_NONE)
		return false; // the VM is a client then
	if (!is_tcp && failover_mode(a, &d->tuple) != MODE_ACTIVE)
		return decide_drop(d, DROP_BACKEND_PASSIVE);
	if (!opening_plan(a, d, CLAIM_UNUSED, flow_state_first(p->ip.protocol, FLOW_REPLY, p->ip.tcp_flags),
	                  is_tcp ? OPENS_ADOPTED : OPENS_BY_SERVICE))
		return false;
	d->by = BY_ADOPTION;
	d->walls = has_walls ? WALLS_IN | WALLS_OUT : 0; // nothing shows that the remote began it
	if (is_reply(a, p))
		d->walls &= WALLS_IN;
	d->keeps_client = has_affinity(a->config, &d->tuple);
	return decide_forward(a, p, d, REWRITE_FLOW, COUNT_OUTBOUND);
}

bool adoption_resolve(const struct agent *a, const struct packet *p, struct decision *d)
{
	struct agent_endpoint room;
	if (moves_await_flows(a, p->dip, MOVE_WAIT_EARLY))
		return decide_drop(d, DROP_MOVE_PENDING);
	if ((packet_is_to_cluster(a, p) && !is_reply(a, p)) || whole_of_sender(a, p) != nullptr)
		return false;
	const struct agent_endpoint *e = p->ip.protocol == IP_PROTO_TCP ? find_owner(a, p, &room) : find_speaker(a, p);
	return e != nullptr && (plain_send_direct(a, p, d) || adopt(a, p, d, e));
}

// The packet names its endpoint, so it cannot be one of a plain connection, whoever the peer is.
bool adoption_resolve_as_is(const struct agent *a, const struct packet *p, struct decision *d)
{
	if (p->kind != PACKET_FLOW || tcp_is_syn(p->ip.tcp_flags))
		return false;
	if (moves_await_flows(a, p->dip, MOVE_WAIT_EARLY))
		return decide_drop(d, DROP_MOVE_PENDING);
	const struct agent_endpoint *e =
		p->ip.protocol == IP_PROTO_TCP
			? agent_config_lookup_endpoint(a->config, p->ip.src, p->ip.src_port, IP_PROTO_TCP, p->dip)
			: find_speaker(a, p);
	return e != nullptr && e->as_is && adopt(a, p, d, e);
}
