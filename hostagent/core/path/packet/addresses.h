// Queries of the configuration about a packet's addresses. Several stages use them, and so does the burst path.
#pragma once

#include "common/packet/dhcp/dhcp.h"
#include "common/packet/icmp.h"
#include "common/packet/martian.h"
#include "hostagent/core/path/packet/routes.h"

// ---- This host ----

// Returns true if the host has an address of this family.
static inline bool agent_has_family(const struct agent *a, bool is_ip6)
{
	return is_ip6 ? !ip6_is_unspecified(a->settings.address6) : a->settings.address != 0;
}

// Returns the local DIP that is this address or has it as its via, or 0 if there is none.
static inline struct addr_ref agent_dip_at(const struct agent *a, struct addr_ref addr)
{
	if (a->config == nullptr || addr_ref_is_none(addr))
		return ADDR_REF_NONE;
	return agent_config_lookup_dip(a->config, addr) != AGENT_NO_PORT ? addr : agent_config_dip_of_via(a->config, addr);
}

// Returns true if this is one of the host's outside addresses.
static inline bool agent_is_outside(const struct agent *a, struct addr_ref addr)
{
	return a->config != nullptr && !addr_ref_is_none(addr) &&
	       addr_ref_equal(addr, a->config->outside[addr_ref_is_ip6(addr)].addr);
}

// Converts an IPv4 address that may have any value, such as one from ARP, to an addr_ref. Returns 0 for one that looks
// like a handle or a hash, which no host has.
static inline struct addr_ref arp_addr_ref(be32 addr)
{
	const struct addr_ref ref = addr_ref_of_ip4(addr);
	return addr_ref_is_ip6(ref) ? ADDR_REF_NONE : ref;
}

// Returns the addr_ref of an address, or 0 for an IPv6 address without a handle.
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

// Returns true if the packet is a request to the DHCP server's own address, which a VM sends to renew its lease.
static inline bool packet_is_dhcp_renewal(const struct parsed *ip)
{
	return ip->dst.value == be32_from(AGENT_DHCP_SERVER) && ip->dst_port == be16_from(DHCP_SERVER_PORT) &&
	       ip->protocol == IP_PROTO_UDP;
}

static inline bool packet_fits_port(const struct agent *a, const struct packet *p, uint16_t port)
{
	return a->port_mtu[port] == 0 || packet_fits(p, a->port_mtu[port]);
}

// Returns true if the packet is ICMP of this kind, or the first fragment of such a packet that lookup has tracked.
static inline bool packet_is_icmp_of_kind(const struct packet *p, enum icmp_kind kind)
{
	return (p->kind == PACKET_FLOW || p->kind == PACKET_OTHER) && p->status != DROP_L4_LENGTH &&
	       packet_is_icmp(&p->ip) && icmp_kind_of(p->frame, &p->ip) == kind;
}

// Returns true if the packet's own key can be that of a flow. A first fragment is a PACKET_FLOW whatever its protocol.
static inline bool packet_may_have_flow(const struct packet *p)
{
	return p->kind == PACKET_FLOW && (packet_has_ports(&p->ip) || ip_protocol_is_any(p->ip.protocol));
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

// Returns the packet's source as the configuration knows it, or 0 for an IPv6 address without a handle.
static HOT_PATH struct addr_ref packet_sender(const struct agent *a, const struct packet *p)
{
	return p->ip.is_ip6 ? agent_lookup_handle(a, packet_src(p)) : p->ip.src;
}

// Returns true if VMs reach this address with their own one, without SNAT. `addr6` is NULL for IPv4.
static HOT_PATH bool agent_is_inside(const struct agent *a, struct addr_ref addr, const uint8_t *addr6)
{
	return addr6 != nullptr ? agent_config_is_inside6(a->config, addr6, addr)
	                        : agent_config_is_inside(a->config, addr_ref_ip4(addr));
}

static HOT_PATH bool packet_is_to_inside(const struct agent *a, const struct packet *p)
{
	return agent_is_inside(a, p->peer, packet_remote6(p->frame, &p->ip, FLOW_REPLY));
}

// Returns true if a DIP's packet to this destination needs neither SNAT nor a whole VIP. For a member, the rest of the
// data centre is outside.
static HOT_PATH bool packet_keeps_dip(const struct agent *a, const struct packet *p)
{
	return __builtin_expect(packet_network(a, p) == nullptr, 1) ? packet_is_to_inside(a, p) : member_keeps_dip(a, p);
}

// Returns true if a VM's packet goes to a mux, a host or a DIP that is known here.
static HOT_PATH bool packet_is_to_cluster(const struct agent *a, const struct packet *p)
{
	return agent_config_is_of_cluster(a->config, p->peer, packet_remote6(p->frame, &p->ip, FLOW_REPLY));
}

// ---- Whole VIPs ----

// Returns true if the configuration has any whole VIP.
static inline bool whole_any(const struct agent *a)
{
	return __builtin_expect(a->config->wholes.n > 0, 0);
}

// Returns the whole VIP that covers `addr`, or NULL if there is none. `addr` is as a packet has it.
static inline const struct agent_whole *whole_of_vip(const struct agent *a, const uint8_t *addr, bool is_ip6)
{
	return whole_any(a) ? whole_map_find_vip(&a->config->wholes, agent_handles(a), addr, is_ip6) : nullptr;
}

// Returns the whole VIP that the packet is addressed to, or NULL if no VM of this host has it.
static inline const struct agent_whole *whole_of_receiver(const struct agent *a, const struct packet *p)
{
	const struct agent_whole *w = whole_of_vip(a, packet_dst(p), p->ip.is_ip6);
	return w != nullptr && w->port != AGENT_NO_PORT ? w : nullptr;
}

// Returns true if the VM sends the packet to its own whole VIP, and not to an endpoint there. The VM would refuse a
// packet from its own DIP, even where its VIP is an address of the inside.
static inline bool whole_is_called_by_its_vm(const struct agent *a, const struct packet *p, const struct agent_whole *w)
{
	return addr_ref_equal(p->peer, w->vip) &&
	       !whole_has_endpoint(whole_map_lookup(&a->config->wholes, w->vip), p->ip.protocol, be16_to(p->ip.dst_port));
}

// Returns the whole VIP that a DIP's packet leaves with unless it belongs to a flow, or NULL if there is none.
static HOT_PATH const struct agent_whole *whole_of_sender(const struct agent *a, const struct packet *p)
{
	const struct agent_whole *w = whole_any(a) ? whole_map_lookup(&a->config->wholes, p->ip.src) : nullptr;
	return w == nullptr || (packet_keeps_dip(a, p) && !whole_is_called_by_its_vm(a, p, w)) ? nullptr : w;
}

// Returns true if the VM's reply to this packet to its whole VIP would leave with the DIP, unless a flow remembers the
// request.
static HOT_PATH bool whole_needs_flow(const struct agent *a, const struct packet *p, const struct agent_whole *w)
{
	if (w->as_is)
		return false;
	if (a->config->network_of_port[w->port] != nullptr)
		return packet_is_from_open_service(a, p) &&
		       !agent_config_translates_open(a->config, w->dip, packet_sender(a, p), packet_src(p));
	if (!p->ip.is_ip6 && !a->config->may_be_inside[packet_src(p)[0]])
		return false;
	const struct addr_ref client = packet_sender(a, p);
	return !addr_ref_equal(client, w->vip) &&
	       agent_is_inside(a, client, packet_remote6(p->frame, &p->ip, FLOW_INBOUND));
}

// Returns true if the flow remembers a request to a whole VIP (whole_needs_flow), and is not one of an endpoint or of
// SNAT.
static HOT_PATH bool whole_has_flow(const struct agent *a, const struct flow_entry *e)
{
	const struct agent_whole *w = whole_any(a) ? whole_map_lookup(&a->config->wholes, e->vip) : nullptr;
	return w != nullptr && addr_ref_equal(w->dip, e->dip) && flow_entry_is_balanced(e) &&
	       !whole_has_endpoint(w, flow_entry_protocol(e), be16_to(e->vip_port));
}

// Returns true if a flow of a whole VIP would take the VM's reply to this packet, which has come to the DIP itself.
static inline bool whole_takes_reply(const struct agent *a, const struct packet *p)
{
	if (!whole_any(a) || !dip_flows_has_any(&a->dip_flows, p->ip.dst))
		return false;
	const struct flow_entry *flow = flow_of_key(a, packet_reply_key(p, p->ip.dst, p->ip.dst_port));
	return flow != nullptr && whole_has_flow(a, flow);
}

// Returns the whole VIP that covers `addr` if the VM behind the port has it on its interface, or else NULL.
static inline const struct agent_whole *whole_on_interface(const struct agent *a, uint16_t port, const uint8_t *addr,
                                                           bool is_ip6)
{
	const struct agent_whole *w = whole_of_vip(a, addr, is_ip6);
	return w != nullptr && w->as_is && w->port == port ? w : nullptr;
}

// Returns true if the VM behind the port may use this address: it is one of its DIPs, or a whole VIP on its interface.
static inline bool agent_port_has_addr(const struct agent *a, uint16_t port, const uint8_t *addr, bool is_ip6)
{
	const struct addr_ref dip = is_ip6 ? agent_lookup_handle(a, addr) : arp_addr_ref(load32(addr));
	return agent_config_lookup_dip(a->config, dip) == port || whole_on_interface(a, port, addr, is_ip6) != nullptr;
}

// ---- Endpoints and SNAT that keep the VIP ----

// Returns true if any endpoint, SNAT or flow here is as_is. Such flows outlast a change of the endpoint.
static inline bool as_is_any(const struct agent *a)
{
	return __builtin_expect((a->config->n_as_is | a->flows.n_as_is) != 0, 0);
}

// Returns the DIP for which the VM behind the port may have this VIP on an interface, or 0 if there is none. That
// permits ARP and ND. Other packets need a flow.
static inline struct addr_ref as_is_sender(const struct agent *a, uint16_t port, const uint8_t *addr, bool is_ip6)
{
	if (!as_is_any(a))
		return ADDR_REF_NONE;
	return agent_config_member_at(a->config, port, is_ip6 ? agent_lookup_handle(a, addr) : arp_addr_ref(load32(addr)));
}

// Returns true if the VM may send ARP or ND from this address. By default Linux asks in the name of the waiting
// packet's source, even if that is a VIP or a routed address on another of its interfaces.
static inline bool agent_port_may_ask_from(const struct agent *a, uint16_t port, const uint8_t *addr, bool is_ip6)
{
	return agent_port_has_addr(a, port, addr, is_ip6) || !addr_ref_is_none(as_is_sender(a, port, addr, is_ip6)) ||
	       !addr_ref_is_none(routes_find_router(a, port, addr, is_ip6));
}

// Returns true if a member sends the packet on behalf of a foreign address. Ingress has made sure that a route allows
// it.
static HOT_PATH bool packet_is_forwarded(const struct agent *a, const struct packet *p)
{
	return packet_is_from_vip(p) && packet_network(a, p) != nullptr && p->as_is == nullptr &&
	       addr_ref_is_none(as_is_sender(a, p->port, packet_src(p), p->ip.is_ip6));
}

// Returns true if a VM's packet must take a tunnel to a member, unless it belongs to a translated flow.
static HOT_PATH bool packet_is_routed(const struct agent *a, const struct packet *p)
{
	const struct agent_network *n = packet_network(a, p);
	if (__builtin_expect(n == nullptr, 1) ||
	    (n->routes == nullptr && !agent_network_has(n, packet_dst(p), p->ip.is_ip6)))
		return false;
	return (!packet_is_from_vip(p) || packet_is_forwarded(a, p)) && routes_find_next_hop(a, p) != nullptr;
}

// ---- SNAT and endpoints ----

// Returns how the sender is SNATed towards the packet's destination, or NULL if the packet leaves as it is or with a
// whole VIP.
static HOT_PATH const struct agent_snat *packet_snat(const struct agent *a, const struct packet *p)
{
	const struct agent_snat *policy = agent_config_lookup_snat(a->config, p->ip.src);
	return policy == nullptr || packet_keeps_dip(a, p) || whole_of_sender(a, p) != nullptr ? nullptr : policy;
}

// Uses the identifier of an ICMP echo as a port, in a request that is SNATed and in a reply to a VIP (RFC 5508 section
// 3.1). Returns false if the packet is neither.
static inline bool packet_read_echo(const struct agent *a, struct packet *p)
{
	const struct icmp_header *icmp = packet_icmp(p);
	if (p->origin == FROM_MUX && icmp->type == (p->ip.is_ip6 ? ICMP6_ECHO_REPLY : ICMP_ECHO_REPLY))
		p->ip.dst_port = icmp->id;
	else if (p->origin == FROM_VM && icmp->type == (p->ip.is_ip6 ? ICMP6_ECHO : ICMP_ECHO) &&
	         (packet_is_from_vip(p) ? agent_config_source_at(a->config, p->port, p->ip.src) != nullptr
	                                : packet_snat(a, p) != nullptr))
		p->ip.src_port = icmp->id;
	else
		return false;
	return true;
}

// Returns true if SNAT or a whole VIP would translate the VM's packets to the sender of this packet to the DIP itself.
static inline bool packet_is_from_outside(const struct agent *a, const struct packet *p)
{
	const struct agent_config *c = a->config;
	if (agent_config_lookup_snat(c, p->ip.dst) == nullptr &&
	    (!whole_any(a) || whole_map_lookup(&c->wholes, p->ip.dst) == nullptr))
		return false;
	return agent_config_network_of(c, p->ip.dst) == nullptr && !packet_is_from_martian(p) &&
	       !agent_is_inside(a, packet_sender(a, p), packet_remote6(p->frame, &p->ip, FLOW_INBOUND));
}

// Returns true if the VM's reply to this packet to the DIP itself could be taken for one that the VM begins, or for one
// of an endpoint's lost flow (resolve/adoption.c). The latter does not happen to a datagram for the data centre.
static HOT_PATH bool packet_is_mistakable(const struct agent *a, const struct packet *p)
{
	const struct agent_config *c = a->config;
	if (agent_config_is_served(c, p->ip.dst, p->ip.dst_port, ip_protocol_of_endpoint(p->ip.protocol)))
		return p->ip.protocol == IP_PROTO_TCP ||
		       !agent_config_is_of_cluster(c, packet_sender(a, p), packet_remote6(p->frame, &p->ip, FLOW_INBOUND));
	return packet_is_from_outside(a, p);
}

// Returns true if a VM's packet continues a connection whose remote has sent to the DIP itself, so that it must keep
// the DIP. `flow` is the packet's flow without translation, or NULL. A SYN or an echo request begins something new.
static inline bool packet_is_direct(const struct agent *a, const struct packet *p, const struct flow_entry *flow)
{
	uint64_t hash = p->hash;
	if (packet_is_from_vip(p) || packet_network(a, p) != nullptr || p->port == a->config->machine_port)
		return false;
	if (packet_is_icmp_of_kind(p, ICMP_KIND_ECHO_REPLY)) {
		const struct flow_key key = flow_key_make(p->dip, p->ip.dst, 0, packet_icmp(p)->id, p->ip.protocol, FLOW_REPLY);
		hash = flow_table_hash(&a->flows, &key);
	} else if (p->kind == PACKET_ERROR && addr_ref_equal(p->error.dst, p->dip)) {
		flow = flow_of_key(a, error_key(p->frame, &p->error, FLOW_REPLY));
	} else if (!packet_may_have_flow(p) || tcp_is_syn(p->ip.tcp_flags)) {
		return false;
	}
	return (flow != nullptr && flow_entry_is_direct(flow)) || direct_table_has(&a->direct, hash, a->flows.now_s);
}

// Returns true if a VM's packet is TCP to an endpoint's port at another VM of this host. Such a connection needs a
// flow, because the server may move to a host that does not know the client's DIP.
static HOT_PATH bool packet_is_to_local_service(const struct agent *a, const struct packet *p)
{
	return p->ip.protocol == IP_PROTO_TCP && agent_config_is_served(a->config, p->peer, p->ip.dst_port, IP_PROTO_TCP);
}

// ---- Walls ----

// Returns true if the walls may have a say about this packet to or from the VM at `port`. This is only a quick check.
static HOT_PATH bool walls_are_concerned(const struct agent *a, const struct packet *p, uint16_t port)
{
	const struct agent_config *c = a->config;
	return c->walls != nullptr &&
	       (c->has_walls[port] ||
	        walls_may_be_infrastructure(c->walls, p->origin == FROM_VM ? packet_dst(p) : packet_src(p), p->ip.is_ip6));
}

// Returns the tuple's remote as the configuration knows it, or 0 for an IPv6 address without a handle.
static inline struct addr_ref agent_peer_of(const struct agent *a, const struct flow_tuple *t)
{
	return t->remote6 != nullptr ? agent_lookup_handle(a, t->remote6) : t->remote;
}

// Returns true if the walls need a flow for this untranslated connection. Clients that the lists of a whole VIP let in
// get none, as each packet to the VIP is evaluated. Clients of the inside do, since they may use the DIP and be refused
// later.
static inline bool walls_want_flow(const struct agent *a, const struct flow_tuple *t)
{
	const struct agent_config *c = a->config;
	if (walls_need_flow(c->walls, t))
		return true;
	return walls_find_dip(c->walls, t->dip)->has_vm_lists && agent_is_inside(a, agent_peer_of(a, t), t->remote6);
}

// Returns true if the connection log needs flows for the untranslated connections of this DIP. It has walls then.
static inline bool logging_wants_flow(const struct agent *a, struct addr_ref dip)
{
	return __builtin_expect(a->log != nullptr, 0) && walls_find_dip(a->config->walls, dip)->is_logged;
}

// Returns true if the walls or the connection log need a flow for this untranslated connection.
static inline bool agent_wants_flow(const struct agent *a, const struct flow_tuple *t)
{
	return walls_want_flow(a, t) || logging_wants_flow(a, t->dip);
}

// Returns true if the flow's remote is behind a route of the DIP's network. The clients of a public VIP never are.
static inline bool tuple_is_routed(const struct agent_config *c, const struct flow_tuple *t)
{
	if (!c->had_routes || agent_config_route_of_dip(c, t->dip, flow_tuple_remote_bytes(t)) == nullptr)
		return false;
	struct ip_addr vip;
	addr_handles_expand(c->handles, t->vip, vip.bytes);
	return agent_config_is_member(c, &vip); // the DIP itself, or a private VIP
}

// Evaluates a connection against the walls, and returns DROP_NONE or the reason to refuse it. `first` is the direction
// of the connection's first packet.
static inline enum drop_reason walls_evaluate(const struct agent_config *c, const struct flow_tuple *t,
                                              enum flow_direction first)
{
	if (tuple_is_routed(c, t))
		return walls_check_routed(c->walls, t, first);
	if (first == FLOW_REPLY)
		return walls_evaluate_out(c->walls, t);
	struct agent_endpoint ignored;
	const uint32_t n_endpoints =
		c->walls->n_lists == 0
			? 0
			: agent_config_count_users(c, t->dip, t->dip_port, ip_protocol_of_endpoint(t->protocol), &ignored);
	return walls_evaluate_in(c->walls, t, n_endpoints);
}

// ---- Moves ----

// Returns true if this host has a part in any move.
static inline bool moves_any(const struct agent *a)
{
	return a->config != nullptr && a->config->n_moves > 0;
}

// Returns true if the DIP is moving and runs elsewhere at the moment. Its flows here are copies then.
static inline bool moves_is_away(const struct agent *a, struct addr_ref dip)
{
	const struct agent_move *m = agent_config_lookup_move(a->config, dip);
	return m != nullptr && !m->is_here;
}

// Returns true if the flows of a VM that has moved here are still to come, and the move's wait is at least `wait`.
// Packets of unknown flows are dropped then, and their senders repeat them.
static inline bool moves_await_flows(const struct agent *a, struct addr_ref dip, enum move_wait wait)
{
	const struct agent_move *m =
		__builtin_expect(a->config->n_moves == 0, 1) ? nullptr : agent_config_lookup_move(a->config, dip);
	return m != nullptr && m->wait >= wait;
}
