// Questions to the configuration about a packet's addresses. Several stages ask them, and the burst path.
#pragma once

#include "common/packet/dhcp/dhcp.h"
#include "common/packet/martian.h"
#include "hostagent/core/path/packet/routes.h"

// ---- This host ----

static inline bool agent_has_family(const struct agent *a, bool is_ip6)
{
	return is_ip6 ? !ip6_is_unspecified(a->settings.address6) : a->settings.address != 0;
}

// The local DIP that is this address, or has it as its via; 0: none.
static inline struct addr_ref agent_dip_at(const struct agent *a, struct addr_ref addr)
{
	if (a->config == NULL || addr_ref_is_none(addr))
		return ADDR_REF_NONE;
	return agent_config_lookup_dip(a->config, addr) != AGENT_NO_PORT ? addr : agent_config_dip_of_via(a->config, addr);
}

static inline bool agent_is_outside(const struct agent *a, struct addr_ref addr)
{
	return a->config != NULL && !addr_ref_is_none(addr) &&
	       addr_ref_equal(addr, a->config->outside[addr_ref_is_ip6(addr)].addr);
}

// Of an address that an ARP packet says, which may be any: none of one that no host has, and that looks like a handle or a hash.
static inline struct addr_ref arp_addr_ref(be32 addr)
{
	const struct addr_ref ref = addr_ref_of_ip4(addr);
	return addr_ref_is_ip6(ref) ? ADDR_REF_NONE : ref;
}

// 0: it is an IPv6 address without a handle.
static inline struct addr_ref agent_lookup_ref(const struct agent *a, const struct ip_addr *addr)
{
	return ip_addr_is_v4(addr) ? addr_ref_of_ip4(ip_addr_to_v4(addr)) : agent_lookup_handle(a, addr->bytes);
}

static HOT_PATH bool packet_is_to_host(const struct agent *a, const struct packet *p)
{
	if (!p->ip.is_ip6)
		return p->ip.dst.value == a->settings.address;
	const uint8_t *dst = packet_dst(p);
	return (ip6_addr_equal(dst, a->settings.address6) && !ip6_is_unspecified(dst)) || ip6_is_link_local(dst);
}

static HOT_PATH bool agent_is_prober(const struct agent *a, const uint8_t *addr, bool is_ip6)
{
	return is_ip6 ? ip6_addr_equal(addr, a->settings.probe_address6) && !ip6_is_unspecified(addr)
	              : load32(addr) == a->settings.probe_address && load32(addr) != 0;
}

static HOT_PATH bool packet_is_from_prober(const struct agent *a, const struct packet *p)
{
	return p->ip.is_ip6 ? agent_is_prober(a, packet_src(p), true)
	                    : agent_is_prober(a, (const uint8_t *)&p->ip.src, false);
}

static HOT_PATH bool packet_is_to_prober(const struct agent *a, const struct packet *p)
{
	return p->ip.is_ip6 ? agent_is_prober(a, packet_dst(p), true)
	                    : agent_is_prober(a, (const uint8_t *)&p->ip.dst, false);
}

// A request that a VM sends to the server's own address, as it does to renew.
static inline bool packet_is_dhcp_renewal(const struct parsed *ip)
{
	return ip->dst.value == be32_from(AGENT_DHCP_SERVER) && ip->dst_port == be16_from(DHCP_SERVER_PORT) &&
	       ip->protocol == IP_PROTO_UDP;
}

static inline bool packet_fits_port(const struct agent *a, const struct packet *p, uint16_t port)
{
	return a->port_mtu[port] == 0 || packet_fits(p, a->port_mtu[port]);
}

// ---- Remotes ----

static HOT_PATH bool packet_is_from_martian(const struct packet *p)
{
	return p->ip.is_ip6 ? ip6_is_martian(packet_src(p)) : ip4_is_martian(addr_ref_ip4(p->ip.src));
}

static HOT_PATH bool packet_is_to_martian(const struct packet *p)
{
	return p->ip.is_ip6 ? ip6_is_martian(packet_dst(p)) : ip4_is_martian(addr_ref_ip4(p->ip.dst));
}

// The source as the configuration knows it; 0: an IPv6 address without a handle.
static HOT_PATH struct addr_ref packet_sender(const struct agent *a, const struct packet *p)
{
	return p->ip.is_ip6 ? agent_lookup_handle(a, packet_src(p)) : p->ip.src;
}

// Do VMs reach it with their own address? `addr6`: NULL for IPv4.
static HOT_PATH bool agent_is_inside(const struct agent *a, struct addr_ref addr, const uint8_t *addr6)
{
	return addr6 != NULL ? agent_config_is_inside6(a->config, addr6, addr)
	                     : agent_config_is_inside(a->config, addr_ref_ip4(addr));
}

static HOT_PATH bool packet_is_to_inside(const struct agent *a, const struct packet *p)
{
	return agent_is_inside(a, p->peer, packet_remote6(p->frame, &p->ip, FLOW_REPLY));
}

// Does a DIP's packet leave with neither SNAT nor a whole VIP? For a member, the rest of the data centre is outside.
static HOT_PATH bool packet_keeps_dip(const struct agent *a, const struct packet *p)
{
	return __builtin_expect(packet_network(a, p) == NULL, 1) ? packet_is_to_inside(a, p) : member_keeps_dip(a, p);
}

// Does a VM's packet go to a mux, a host or a DIP that is known here?
static HOT_PATH bool packet_is_to_cluster(const struct agent *a, const struct packet *p)
{
	return agent_config_is_of_cluster(a->config, p->peer, packet_remote6(p->frame, &p->ip, FLOW_REPLY));
}

// ---- Whole VIPs ----

static inline bool whole_any(const struct agent *a)
{
	return __builtin_expect(a->config->wholes.n > 0, 0);
}

// `addr`: as a packet has it. NULL: there is none, here and below.
static inline const struct agent_whole *whole_of_vip(const struct agent *a, const uint8_t *addr, bool is_ip6)
{
	return whole_any(a) ? whole_map_find_vip(&a->config->wholes, agent_handles(a), addr, is_ip6) : NULL;
}

// The packet's destination, if a VM of this host has it.
static inline const struct agent_whole *whole_of_receiver(const struct agent *a, const struct packet *p)
{
	const struct agent_whole *w = whole_of_vip(a, packet_dst(p), p->ip.is_ip6);
	return w != NULL && w->port != AGENT_NO_PORT ? w : NULL;
}

// Does the VM call itself? It would refuse a packet from its own DIP, even where its VIP is an address of the inside.
static inline bool whole_is_called_by_its_vm(const struct agent *a, const struct packet *p, const struct agent_whole *w)
{
	return addr_ref_equal(p->peer, w->vip) &&
	       !whole_has_endpoint(whole_map_lookup(&a->config->wholes, w->vip), p->ip.protocol, be16_to(p->ip.dst_port));
}

// The VIP that a packet of a DIP leaves with, unless it is of a flow.
static HOT_PATH const struct agent_whole *whole_of_sender(const struct agent *a, const struct packet *p)
{
	const struct agent_whole *w = whole_any(a) ? whole_map_lookup(&a->config->wholes, p->ip.src) : NULL;
	return w == NULL || (packet_keeps_dip(a, p) && !whole_is_called_by_its_vm(a, p, w)) ? NULL : w;
}

// Would the VM's reply to this packet to its VIP leave with the DIP, unless a flow remembers the request?
static HOT_PATH bool whole_needs_flow(const struct agent *a, const struct packet *p, const struct agent_whole *w)
{
	if (w->as_is)
		return false;
	if (a->config->network_of_port[w->port] != NULL)
		return packet_is_from_open_service(a, p);
	if (!p->ip.is_ip6 && !a->config->may_be_inside[packet_src(p)[0]])
		return false;
	const struct addr_ref client = packet_sender(a, p);
	return !addr_ref_equal(client, w->vip) &&
	       agent_is_inside(a, client, packet_remote6(p->frame, &p->ip, FLOW_INBOUND));
}

// Is it such a flow, as opposed to one of an endpoint or of SNAT?
static HOT_PATH bool whole_has_flow(const struct agent *a, const struct flow_entry *e)
{
	const struct agent_whole *w = whole_any(a) ? whole_map_lookup(&a->config->wholes, e->vip) : NULL;
	return w != NULL && addr_ref_equal(w->dip, e->dip) && flow_entry_is_balanced(e) &&
	       !whole_has_endpoint(w, flow_entry_protocol(e), be16_to(e->vip_port));
}

// Would such a flow take the VM's reply to this packet, which has come to the DIP itself?
static inline bool whole_takes_reply(const struct agent *a, const struct packet *p)
{
	if (!whole_any(a) || !dip_flows_has_any(&a->dip_flows, p->ip.dst))
		return false;
	const struct flow_entry *flow = flow_of_key(a, packet_reply_key(p, p->ip.dst, p->ip.dst_port));
	return flow != NULL && whole_has_flow(a, flow);
}

// The address, if it is a VIP that the VM behind the port has on its interface.
static inline const struct agent_whole *whole_on_interface(const struct agent *a, uint16_t port, const uint8_t *addr,
                                                           bool is_ip6)
{
	const struct agent_whole *w = whole_of_vip(a, addr, is_ip6);
	return w != NULL && w->as_is && w->port == port ? w : NULL;
}

// May the VM behind the port use this address?
static inline bool agent_port_has_addr(const struct agent *a, uint16_t port, const uint8_t *addr, bool is_ip6)
{
	const struct addr_ref dip = is_ip6 ? agent_lookup_handle(a, addr) : arp_addr_ref(load32(addr));
	return agent_config_lookup_dip(a->config, dip) == port || whole_on_interface(a, port, addr, is_ip6) != NULL;
}

// ---- Endpoints and SNAT that keep the VIP ----

// Their flows outlast a change of the endpoint.
static inline bool as_is_any(const struct agent *a)
{
	return __builtin_expect((a->config->n_as_is | a->flows.n_as_is) != 0, 0);
}

// The DIP for which the VM behind the port may have this VIP on an interface; 0: none. That permits ARP and ND. Other packets need a flow.
static inline struct addr_ref as_is_sender(const struct agent *a, uint16_t port, const uint8_t *addr, bool is_ip6)
{
	if (!as_is_any(a))
		return ADDR_REF_NONE;
	return agent_config_member_at(a->config, port, is_ip6 ? agent_lookup_handle(a, addr) : arp_addr_ref(load32(addr)));
}

// May the VM send ARP or ND from this address? By default Linux asks in the name of the waiting packet's source, even
// if that is a VIP or a routed address on another of its interfaces.
static inline bool agent_port_may_ask_from(const struct agent *a, uint16_t port, const uint8_t *addr, bool is_ip6)
{
	return agent_port_has_addr(a, port, addr, is_ip6) || !addr_ref_is_none(as_is_sender(a, port, addr, is_ip6)) ||
	       !addr_ref_is_none(routes_find_router(a, port, addr, is_ip6));
}

// Does a member send the packet for a foreign address? Ingress has made sure that a route allows it.
static HOT_PATH bool packet_is_forwarded(const struct agent *a, const struct packet *p)
{
	return packet_is_from_vip(p) && packet_network(a, p) != NULL && p->as_is == NULL &&
	       addr_ref_is_none(as_is_sender(a, p->port, packet_src(p), p->ip.is_ip6));
}

// Must a VM's packet take a tunnel to a member, unless it belongs to a translated flow?
static HOT_PATH bool packet_is_routed(const struct agent *a, const struct packet *p)
{
	const struct agent_network *n = packet_network(a, p);
	if (__builtin_expect(n == NULL, 1) || (n->routes == NULL && !agent_network_has(n, packet_dst(p), p->ip.is_ip6)))
		return false;
	return (!packet_is_from_vip(p) || packet_is_forwarded(a, p)) && routes_find_next_hop(a, p) != NULL;
}

// ---- SNAT and endpoints ----

// How the sender is SNATed towards this destination; NULL: the packet leaves as it is, or with a whole VIP.
static HOT_PATH const struct agent_snat *packet_snat(const struct agent *a, const struct packet *p)
{
	const struct agent_snat *policy = agent_config_lookup_snat(a->config, p->ip.src);
	return policy == NULL || packet_keeps_dip(a, p) || whole_of_sender(a, p) != NULL ? NULL : policy;
}

// The identifier of an ICMP echo stands for a port: in a request that is SNATed, and in a reply to a VIP (RFC 5508 section 3.1). False: it is neither.
static inline bool packet_read_echo(const struct agent *a, struct packet *p)
{
	const struct icmp_header *icmp = packet_icmp(p);
	if (p->origin == FROM_MUX && icmp->type == (p->ip.is_ip6 ? ICMP6_ECHO_REPLY : ICMP_ECHO_REPLY))
		p->ip.dst_port = icmp->id;
	else if (p->origin == FROM_VM && icmp->type == (p->ip.is_ip6 ? ICMP6_ECHO : ICMP_ECHO) &&
	         (packet_is_from_vip(p) ? agent_config_source_at(a->config, p->port, p->ip.src) != NULL
	                                : packet_snat(a, p) != NULL))
		p->ip.src_port = icmp->id;
	else
		return false;
	return true;
}

// Would the VM's reply to this packet to the DIP itself be taken for one of an endpoint's lost flow (resolve/adoption.c)? Not without a
// connection, when it is for an address of the data centre, or could not leave from the DIP in any case.
static HOT_PATH bool packet_is_mistakable(const struct agent *a, const struct packet *p)
{
	const struct agent_config *c = a->config;
	if (!agent_config_is_served(c, p->ip.dst, p->ip.dst_port, ip_protocol_of_endpoint(p->ip.protocol)))
		return false;
	if (p->ip.protocol == IP_PROTO_TCP)
		return true;
	const struct addr_ref peer = packet_sender(a, p);
	const uint8_t *remote6 = packet_remote6(p->frame, &p->ip, FLOW_INBOUND);
	return !agent_config_is_of_cluster(c, peer, remote6) &&
	       (agent_config_lookup_snat(c, p->ip.dst) == NULL || agent_is_inside(a, peer, remote6));
}

// Is it a packet of a VM's TCP connection to an endpoint's port at another VM of this host? Such a connection
// needs a flow, because the server may move to a host that does not know the client's DIP.
static HOT_PATH bool packet_is_to_local_service(const struct agent *a, const struct packet *p)
{
	return p->ip.protocol == IP_PROTO_TCP && agent_config_is_served(a->config, p->peer, p->ip.dst_port, IP_PROTO_TCP);
}

// ---- Walls ----

// At a glance: can the walls have a say about this packet, to or from the VM at `port`?
static HOT_PATH bool walls_are_concerned(const struct agent *a, const struct packet *p, uint16_t port)
{
	const struct agent_config *c = a->config;
	return c->walls != NULL &&
	       (c->has_walls[port] ||
	        walls_may_be_infrastructure(c->walls, p->origin == FROM_VM ? packet_dst(p) : packet_src(p), p->ip.is_ip6));
}

static inline struct addr_ref agent_peer_of(const struct agent *a, const struct flow_tuple *t)
{
	return t->remote6 != NULL ? agent_lookup_handle(a, t->remote6) : t->remote;
}

// Clients whom the lists of a whole VIP let in get no flow, as each packet to the VIP is judged. Those inside may use the DIP, and be refused later.
static inline bool walls_want_flow(const struct agent *a, const struct flow_tuple *t)
{
	const struct agent_config *c = a->config;
	if (walls_need_flow(c->walls, t))
		return true;
	return walls_find_dip(c->walls, t->dip)->has_vm_lists && agent_is_inside(a, agent_peer_of(a, t), t->remote6);
}

// Is the remote behind a route? The clients of a public VIP never are.
static inline bool tuple_is_routed(const struct agent_config *c, const struct flow_tuple *t)
{
	if (!c->had_routes || agent_config_route_of_dip(c, t->dip, flow_tuple_remote_bytes(t)) == NULL)
		return false;
	struct ip_addr vip;
	addr_handles_expand(c->handles, t->vip, vip.bytes);
	return agent_config_is_member(c, &vip); // the DIP itself, or a private VIP
}

// `first`: the direction of the connection's first packet.
static inline enum drop_reason walls_judge(const struct agent_config *c, const struct flow_tuple *t,
                                           enum flow_direction first)
{
	if (tuple_is_routed(c, t))
		return walls_check_routed(c->walls, t, first);
	if (first == FLOW_REPLY)
		return walls_judge_out(c->walls, t);
	struct agent_endpoint ignored;
	const uint32_t n_endpoints =
		c->walls->n_lists == 0
			? 0
			: agent_config_count_users(c, t->dip, t->dip_port, ip_protocol_of_endpoint(t->protocol), &ignored);
	return walls_judge_in(c->walls, t, n_endpoints);
}

// ---- Moves ----

static inline bool moves_any(const struct agent *a)
{
	return a->config != NULL && a->config->n_moves > 0;
}

// Does the DIP move, and run elsewhere at the moment? Its flows here are copies then.
static inline bool moves_is_away(const struct agent *a, struct addr_ref dip)
{
	const struct agent_move *m = agent_config_lookup_move(a->config, dip);
	return m != NULL && !m->is_here;
}

// Are the flows of a VM that has moved here still to come? Packets of unknown flows are dropped then, and their senders repeat them.
static inline bool moves_await_flows(const struct agent *a, struct addr_ref dip, enum move_wait wait)
{
	const struct agent_move *m =
		__builtin_expect(a->config->n_moves == 0, 1) ? NULL : agent_config_lookup_move(a->config, dip);
	return m != NULL && m->wait >= wait;
}
