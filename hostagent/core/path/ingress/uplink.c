// Frames from the uplink, and packets that come to a DIP of this host from another one.
#include "hostagent/core/path/ingress/classify.h"
#include "hostagent/core/path/ingress/ingress.h"
#include "hostagent/core/path/local/nd.h"
#include "hostagent/core/path/local/vrrp.h"

// ---- To a VIP ----

// p->ip is parsed, or p->status says why not.
static void to_vip(const struct agent *a, struct packet *p)
{
	p->origin = FROM_MUX;
	if (p->status != DROP_NONE && p->status != DROP_FRAGMENT) {
		classify_invalid(p, p->status == DROP_UDP6_NO_CHECKSUM ? p->status : DROP_ENCAP_MALFORMED);
		return;
	}
	if (p->ip.is_ip6)
		parsed_handle_inbound(a, p->frame, &p->ip);
	classify_packet(a, p);
	if (p->kind != PACKET_FLOW)
		return;
	if (packet_has_l4(&p->ip))
		classify_message(a, p);
	else
		classify_invalid(p, DROP_L4_LENGTH);
}

// The outer Identification, or the lower 16 bits of the outer flow label.
static be16 mark_of(const struct packet *p)
{
	return p->ip.is_ip6 ? load16(p->frame + ETH_BYTES + 2) : packet_ip4(p)->id;
}

static HOT_PATH bool has_encap_source(const struct agent *a, const struct packet *p)
{
	if (!p->ip.is_ip6)
		return agent_config_is_encap_source(a->config, addr_ref_ip4(p->ip.src), packet_ip4(p)->ttl);
	const struct ip6_header *outer = (const struct ip6_header *)(p->frame + ETH_BYTES);
	return agent_config_is_encap_source6(a->config, packet_src(p), packet_sender(a, p), outer->hop_limit);
}

// Only muxes and hosts may send through a tunnel. A piece of its packet is nothing that a VM may see.
static HOT_PATH bool is_good_tunnel(const struct agent *a, struct packet *p)
{
	if (p->status == DROP_NONE && has_encap_source(a, p))
		return true;
	classify_invalid(p, p->status != DROP_NONE ? p->status : DROP_ENCAP_SOURCE);
	return false;
}

// p->ip becomes the packet inside.
static bool parse_inner(struct packet *p)
{
	return classify_parse(p, packet_end(p), p->ip.l4_off, p->ip.protocol == IP_PROTO_IP6) &&
	       p->status != DROP_L4_LENGTH;
}

// A packet to a VIP inside one to the DIP (RFC 2003, RFC 2473, RFC 4213).
static void leave_tunnel(const struct agent *a, struct agent_packet *io)
{
	struct packet *p = &io->in;
	const uint32_t end = packet_end(p);
	if (!is_good_tunnel(a, p))
		return;
	p->mark = mark_of(p);
	if (parse_inner(p) && !ecn_leave_tunnel(io->frame + p->ip.l3_off, ip_tos(io->frame + ETH_BYTES))) {
		classify_invalid(p, DROP_ENCAP_ECN);
		return;
	}
	p->trailer_bytes = (uint16_t)(end - packet_end(p));
	if (p->trailer_bytes == sizeof(struct ip_addr) && vrrp_is_relayed(a, p))
		p->kind = PACKET_VRRP;
	else
		to_vip(a, p);
}

// As an agent writes it for a member: whole, without options, and of one family.
static bool is_bare_tunnel(const struct packet *p)
{
	return p->status == DROP_NONE && p->ip.protocol == encap_protocol(p->ip.is_ip6) &&
	       p->ip.l4_off == ETH_BYTES + (p->ip.is_ip6 ? ENCAP6_BYTES : ENCAP_BYTES);
}

// A packet inside one from another member of the DIP's network. No VM can write the outer header (packet/routes.c).
COLD_PATH static void leave_member_tunnel(const struct agent *a, struct agent_packet *io)
{
	struct packet *p = &io->in;
	const uint8_t *sender = packet_src(p);
	if (!is_bare_tunnel(p) || !classify_parse(p, packet_end(p), p->ip.l4_off, p->ip.is_ip6)) {
		classify_invalid(p, DROP_ENCAP_MALFORMED);
		return;
	}
	const enum drop_reason reason = routes_check_inner(a, p, sender);
	if (reason != DROP_NONE) {
		classify_invalid(p, reason);
	} else if (packet_is_from_prober(a, p)) {
		classify_invalid(p, DROP_PROBE_NOT_LOCAL);
	} else if (!ecn_leave_tunnel(io->frame + p->ip.l3_off, ip_tos(io->frame + ETH_BYTES))) {
		classify_invalid(p, DROP_ENCAP_ECN);
	} else {
		if (p->ip.is_ip6)
			parsed_handle_inbound(a, p->frame, &p->ip);
		classify_packet(a, p);
	}
}

static bool is_for_dip(const struct agent *a, struct packet *p, struct addr_ref dip)
{
	p->dip = dip;
	p->port = agent_config_lookup_dip(a->config, dip);
	return p->port != AGENT_NO_PORT;
}

// To a VIP that this host announces, or to its outside address. A flow of that address is found whichever DIP the packet names, and may be that
// of a DIP that has left.
static bool comes_without_mux(const struct agent *a, struct packet *p)
{
	const struct agent_whole *w = whole_of_receiver(a, p);
	if (p->ip.l3_bytes > UINT16_MAX - ENCAP6_BYTES || (w != nullptr ? !w->is_direct : !agent_is_outside(a, p->ip.dst)))
		return false;
	if (!is_for_dip(a, p, w != nullptr ? w->dip : a->config->outside[p->ip.is_ip6].any_dip) &&
	    (!moves_any(a) || p->status != DROP_NONE))
		return false;
	p->is_to_outside = w == nullptr;
	p->notes |= w == nullptr ? NOTE_OUTSIDE : 0;
	p->mark = be16_from(FASTPATH_MARK);
	to_vip(a, p);
	return true;
}

// ---- Moves (resolve/moves.h) ----

static bool has_moved_away(const struct agent *a, struct packet *p)
{
	p->move = agent_config_lookup_move(a->config, p->ip.dst);
	if (p->move == nullptr || p->move->is_here)
		return false;
	p->kind = PACKET_MOVED_AWAY;
	if (packet_is_nodes_tunnel(a, p))
		(void)is_good_tunnel(a, p);
	else if (!addr_ref_equal(p->ip.dst, p->move->dip))
		classify_invalid(p, DROP_NOT_FOR_US);
	else if (is_bare_tunnel(p) && p->segment_bytes == 0 && p->ip.l3_bytes > routes_mtu(a, p->ip.is_ip6))
		(void)classify_parse(p, packet_end(p), p->ip.l4_off, p->ip.is_ip6); // the error must quote the packet inside
	return true;
}

static bool has_moved_here(const struct agent *a, struct packet *p)
{
	const struct addr_ref source = packet_sender(a, p);
	p->move = addr_ref_is_ip6(source) == p->ip.is_ip6 ? agent_config_lookup_move(a->config, source) : nullptr;
	if (p->move == nullptr)
		return false;
	p->kind = PACKET_MOVED_HERE;
	p->mark = mark_of(p);
	if (!p->move->has_forwarder)
		classify_invalid(p, DROP_ENCAP_SOURCE);
	return true;
}

// ---- By destination ----

static bool is_nd(const struct packet *p)
{
	return p->ip.is_ip6 && p->status == DROP_NONE && nd_is_nd(p->frame, &p->ip);
}

static void tunnel_to_host(const struct agent *a, struct agent_packet *io)
{
	struct packet *p = &io->in;
	const struct addr_ref host = p->ip.is_ip6 ? agent_lookup_handle(a, packet_dst(p)) : p->ip.dst;
	if (agent_config_is_machine(a->config, host) && is_for_dip(a, p, host))
		leave_tunnel(a, io);
	else
		p->kind = parse_inner(p) && mux_probe_is_one(p) ? PACKET_MUX_PROBE : PACKET_HOST;
}

// The agent can verify no probe yet, and the host's kernel has no use for one.
static void tunnel_without_config(struct packet *p)
{
	if (parse_inner(p) && mux_probe_is_one(p))
		classify_invalid(p, DROP_NO_CONFIG);
	else
		p->kind = PACKET_HOST;
}

static void to_host(const struct agent *a, struct agent_packet *io)
{
	struct packet *p = &io->in;
	if (p->status != DROP_NONE || !ip_protocol_is_tunnel(p->ip.protocol))
		p->kind = is_nd(p) ? PACKET_ND : PACKET_HOST;
	else if (a->config == nullptr)
		tunnel_without_config(p);
	else if (!moves_any(a) || !has_moved_here(a, p))
		tunnel_to_host(a, io);
}

static void to_group(struct packet *p)
{
	if (is_nd(p))
		p->kind = PACKET_ND;
	else if (nd_is_all_nodes(packet_dst(p)))
		p->kind = PACKET_HOST;
	else
		classify_invalid(p, DROP_NOT_FOR_US);
}

static void to_tenant(const struct agent *a, struct agent_packet *io)
{
	struct packet *p = &io->in;
	const bool is_tunnel = ip_protocol_is_tunnel(p->ip.protocol);
	if (p->ip.is_ip6)
		parsed_handle_inbound(a, p->frame, &p->ip);
	if (!is_for_dip(a, p, p->ip.dst)) {
		if (comes_without_mux(a, p) || (moves_any(a) && has_moved_away(a, p)))
			return;
		if (!is_tunnel || !is_for_dip(a, p, agent_config_dip_of_via(a->config, p->ip.dst))) {
			classify_invalid(p, DROP_NOT_FOR_US);
			return;
		}
	}
	if (is_tunnel && packet_network(a, p) != nullptr && !packet_enters_network(a, p, p->port))
		leave_member_tunnel(a, io);
	else if (is_tunnel)
		leave_tunnel(a, io);
	else if (packet_is_from_prober(a, p)) // the VM's firewall lets that in
		classify_invalid(p, DROP_PROBE_NOT_LOCAL);
	else
		classify_packet(a, p);
}

static void to_unicast(const struct agent *a, struct agent_packet *io)
{
	struct packet *p = &io->in;
	if (packet_is_to_host(a, p))
		to_host(a, io);
	else if (a->config == nullptr)
		classify_invalid(p, DROP_NO_CONFIG);
	else if (is_nd(p)) // it is of the segment, and no VM's
		p->kind = PACKET_ND;
	else if (!p->ip.is_ip6 && addr_ref_is_ip6(p->ip.dst)) // 0.0.0.0/8 and 240.0.0.0/4 stand for IPv6
		classify_invalid(p, DROP_NOT_FOR_US);
	else
		to_tenant(a, io);
}

void ingress_uplink(const struct agent *a, struct agent_packet *io)
{
	struct packet *p = &io->in;
	if (!classify_begin(io, FROM_NETWORK))
		return;
	const struct eth_header *eth = (const struct eth_header *)io->frame;
	const bool is_ip6 = eth->ether_type == be16_from(ETHER_IP6);
	const bool is_to_group = is_ip6 && mac_is_group(&eth->dst);
	if (eth->ether_type == be16_from(ETHER_ARP))
		p->kind = PACKET_ARP;
	else if (!is_to_group && !mac_equal(&eth->dst, &a->settings.uplink_mac))
		classify_invalid(p, DROP_NOT_FOR_US);
	else if (!is_ip6 && eth->ether_type != be16_from(ETHER_IP4))
		classify_invalid(p, DROP_ETHER_TYPE);
	else if (!classify_parse(p, io->len, ETH_BYTES, is_ip6))
		return;
	else if (is_to_group)
		to_group(p);
	else
		to_unicast(a, io);
}

// ---- Again ----

static HOT_PATH void to_local_dip(const struct agent *a, struct agent_packet *io, struct addr_ref dip, bool is_ip6)
{
	struct packet *p = &io->in;
	if (!classify_parse(p, io->len, ETH_BYTES, is_ip6))
		return;
	if (!is_for_dip(a, p, dip)) {
		classify_invalid(p, DROP_NOT_FOR_US);
	} else if (p->origin == FROM_MUX) {
		to_vip(a, p);
	} else {
		if (p->ip.is_ip6)
			parsed_handle_inbound(a, p->frame, &p->ip);
		classify_packet(a, p);
	}
}

// The packet's bytes may have been rewritten, and its size as a large frame stays.
static void enter_again(const struct agent *a, struct agent_packet *io, enum packet_origin origin, struct addr_ref dip)
{
	const struct packet before = io->in;
	packet_reframe(io, io->frame + before.ip.l3_off, before.ip.l3_bytes);
	struct packet *p = packet_reset(io, origin);
	p->n_packets = before.n_packets;
	p->header_bytes = before.header_bytes;
	p->segment_bytes = before.segment_bytes;
	p->candidate = 0;
	p->mark = be16_from(FASTPATH_MARK);
	to_local_dip(a, io, dip, before.ip.is_ip6);
}

void ingress_again(const struct agent *a, struct agent_packet *io, const struct decision *d)
{
	if (d->again == FROM_NETWORK)
		ingress_uplink(a, io);
	else if (d->again == FROM_VM)
		ingress_vm(a, io);
	else
		enter_again(a, io, d->again, d->next);
	if (d->again == FROM_NETWORK && d->by == BY_ROUTE) // the first pass has tracked its datagram
		io->in.origin = FROM_NEIGHBOR;
}

// The sender may have had another configuration, in which the DIP was this shard's.
void ingress_handed(const struct agent *a, struct agent_packet *io, const struct handover *h)
{
	struct packet *p = &io->in;
	if (h->origin == FROM_NETWORK) {
		ingress_uplink(a, io);
		p->notes = 0; // the first shard has counted it
	} else if (h->origin == FROM_HOST) {
		ingress_host(a, io);
	} else if (a->config == nullptr || !agent_owns_dip(a, h->dip)) {
		(void)classify_begin(io, h->origin);
		classify_invalid(p, DROP_NOT_FOR_US);
	} else if (h->origin == FROM_VM) {
		io->port = agent_config_lookup_dip(a->config, h->dip);
		((struct eth_header *)io->frame)->src = a->config->ports[io->port].mac;
		ingress_vm(a, io);
	} else if (classify_begin(io, h->origin)) {
		p->mark = h->mark;
		p->trailer_bytes = h->trailer_bytes;
		to_local_dip(a, io, h->dip, frame_ether_type(io->frame) == be16_from(ETHER_IP6));
	}
}
