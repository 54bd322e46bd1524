#include "hostagent/core/path/whole.h"

#include "common/packet/address_nat.h"
#include "hostagent/core/path/fastpath_forward.h"
#include "hostagent/core/path/fastpath_notes.h"
#include "hostagent/core/path/flows.h"
#include "hostagent/core/path/inbound.h"
#include "hostagent/core/path/large.h"
#include "hostagent/core/path/moved.h"
#include "hostagent/core/path/outbound.h"
#include "hostagent/core/path/probe_path.h"

static const uint8_t *addr_in(const uint8_t *packet, bool is_ip6, enum nat_side side)
{
	return is_ip6 ? packet + 8 + IP6_ADDR_BYTES * side : packet + 12 + sizeof(be32) * side;
}

static const uint8_t *addr_of(const struct agent_packet *p, const struct parsed *ip, enum nat_side side)
{
	return addr_in(p->frame + ip->l3_off, ip->is_ip6, side);
}

static const struct agent_whole *find_vip(const struct agent *a, const uint8_t *addr, bool is_ip6)
{
	return whole_map_find_vip(&a->config->wholes, agent_handles(a), addr, is_ip6);
}

static const struct agent_whole *find_receiver(const struct agent *a, const struct agent_packet *p,
                                               const struct parsed *ip)
{
	const struct agent_whole *w = find_vip(a, addr_of(p, ip, NAT_DESTINATION), ip->is_ip6);
	return w != NULL && w->port != AGENT_NO_PORT ? w : NULL;
}

static void rewrite(const struct agent *a, struct agent_packet *p, enum nat_side side, struct addr_ref to)
{
	address_nat_rewrite(p->frame + p->ip.l3_off, p->ip.l3_bytes, side,
	                    p->ip.is_ip6 ? agent_addr6(a, to) : (const uint8_t *)&to);
}

// Of a packet that has the VIP on the VM's side, and keeps it.
static bool passes_walls_as_is(struct agent *a, struct agent_packet *p, const struct agent_whole *w,
                               enum flow_direction direction)
{
	const enum nat_side side = direction == FLOW_INBOUND ? NAT_DESTINATION : NAT_SOURCE;
	uint8_t vip[IP6_ADDR_BYTES];
	memcpy(vip, addr_of(p, &p->ip, side), p->ip.is_ip6 ? IP6_ADDR_BYTES : sizeof(be32));
	rewrite(a, p, side, w->dip);
	const bool passes = walled_passes_plain(a, p, w->port, direction);
	address_nat_rewrite(p->frame + p->ip.l3_off, p->ip.l3_bytes, side, vip);
	return passes;
}

static bool is_martian(const uint8_t *addr, bool is_ip6)
{
	return is_ip6 ? ip6_is_martian(addr) : ip4_is_martian(load32(addr));
}

// ---- In ----

// An ICMP error that quotes a packet of the VIP. Only a packet's first 8 bytes behind IP are sure to be there, so not of a later fragment.
static bool read_error(const struct agent_packet *p, struct icmp_error *ret_error)
{
	const struct parsed *ip = &p->ip;
	return packet_is_icmp(ip) && !packet_is_piece(p, ip->is_ip6) &&
	       icmp_error_parse(p->frame, ip, ret_error) == DROP_NONE &&
	       memcmp(addr_in(p->frame + ret_error->l3_off, ip->is_ip6, NAT_SOURCE), addr_of(p, ip, NAT_DESTINATION),
	              ip->is_ip6 ? IP6_ADDR_BYTES : sizeof(be32)) == 0;
}

// As the mux decides it.
static bool is_for_endpoint(const struct agent_packet *p, const struct agent_whole *w)
{
	struct icmp_error error;
	if (w->rules == NULL)
		return false;
	if (read_error(p, &error))
		return whole_has_endpoint(w, error.protocol, be16_to(error.src_port));
	return whole_has_endpoint(w, p->ip.protocol, be16_to(p->ip.dst_port));
}

// An error may come from any router, so it counts as sent by the other end of the packet inside.
static bool is_let_in(const struct agent_packet *p, const struct agent_whole *w)
{
	struct icmp_error error;
	if (w->rules == NULL || w->rules->access == NULL)
		return true;
	const uint8_t *remote = read_error(p, &error) ? addr_in(p->frame + error.l3_off, p->ip.is_ip6, NAT_DESTINATION)
	                                              : addr_of(p, &p->ip, NAT_SOURCE);
	return p->ip.is_ip6 ? access_list_allows6(w->rules->access, remote)
	                    : access_list_allows4(w->rules->access, load32(remote));
}

static void give(struct agent *a, struct agent_packet *p, const struct agent_whole *w)
{
	p->port = w->port;
	p->dip = w->dip;
	if ((p->ip.tcp_flags & TCP_SYN) != 0 && nat_clamp_mss(p->frame, &p->ip, agent_mss(a, w->port, w->dip)))
		counter_add(&a->counters.mss_clamped, 1);
	if (!verdict_to_vm_as(a, p, w->port, p->ip.is_ip6))
		return;
	counter_add(&a->counters.inbound_packets, 1);
	counter_add(&a->counters.inbound_bytes, p->ip.l3_bytes);
	counter_add(&a->counters.whole_inbound_packets, packet_count(p));
}

// A flow of the same client port to the same port of the VM, by way of an endpoint, would take the VM's answers. No other client port can
// be shown without a flow, so a connection that is over gives way, and of UDP the latest VIP speaks.
static void clear_way_back(struct agent *a, const struct agent_packet *p, const struct agent_whole *w)
{
	const bool is_udp = p->ip.protocol == IP_PROTO_UDP;
	if (!is_udp && !(p->ip.protocol == IP_PROTO_TCP && tcp_is_syn(p->ip.tcp_flags)))
		return;
	struct flow_key key = flow_key_make(w->dip, p->ip.src, p->ip.dst_port, p->ip.src_port, p->ip.protocol, FLOW_REPLY);
	key.remote6 = packet_remote6(p->frame, &p->ip, FLOW_INBOUND);
	struct flow_entry *old = flow_table_lookup(&a->flows, &key, flow_table_hash(&a->flows, &key));
	if (old == NULL || !flow_entry_is_balanced(old) || !(is_udp || flow_state_is_over(flow_entry_state(old))))
		return;
	agent_flow_remove(a, old);
	counter_add(&a->counters.flows_replaced, 1);
}

static void deliver(struct agent *a, struct agent_packet *p, const struct agent_whole *w)
{
	if (is_martian(addr_of(p, &p->ip, NAT_SOURCE), p->ip.is_ip6)) {
		verdict_drop(a, p, DROP_BAD_SOURCE);
		return;
	}
	if (probe_path_is_source(a, p->frame, &p->ip)) { // the VM's firewall lets that in
		verdict_drop(a, p, DROP_PROBE_NOT_LOCAL);
		return;
	}
	if (!is_let_in(p, w)) {
		verdict_drop(a, p, DROP_ACCESS_DENIED);
		return;
	}
	if (!w->as_is) {
		if (dip_flows_has_any(&a->dip_flows, w->dip))
			clear_way_back(a, p, w);
		rewrite(a, p, NAT_DESTINATION, w->dip);
	}
	if (!walled_is_concerned(a, w->port, p->frame, &p->ip, FLOW_INBOUND) ||
	    (w->as_is ? passes_walls_as_is(a, p, w, FLOW_INBOUND) : walled_passes_plain(a, p, w->port, FLOW_INBOUND)))
		give(a, p, w);
}

bool whole_deliver(struct agent *a, struct agent_packet *p)
{
	const struct agent_whole *w = find_receiver(a, p, &p->ip);
	if (w == NULL || is_for_endpoint(p, w))
		return false;
	deliver(a, p, w);
	return true;
}

// Flows of the DIP may be of an endpoint that the VIP had before.
bool whole_deliver_fragment(struct agent *a, struct agent_packet *p)
{
	const struct agent_whole *w = find_receiver(a, p, &p->ip);
	if (w == NULL || (w->rules != NULL && w->rules->n_endpoints > 0) || dip_flows_read(&a->dip_flows, w->dip) > 0 ||
	    walled_is_concerned(a, w->port, p->frame, &p->ip, FLOW_INBOUND))
		return false;
	deliver(a, p, w);
	return true;
}

bool whole_follow(struct agent *a, struct agent_packet *p)
{
	const struct agent_whole *w = find_receiver(a, p, &p->ip);
	if (w != NULL && w->as_is)
		give(a, p, w);
	return w != NULL && w->as_is;
}

bool whole_passes_large(struct agent *a, const struct agent_packet *p)
{
	const struct agent_whole *w = packet_is_plain(p) ? NULL : find_receiver(a, p, &p->ip);
	return w != NULL && !is_for_endpoint(p, w) && oversized_fits_port(a, p, w->port) &&
	       packet_flow(a, p, FLOW_INBOUND) == NULL;
}

static bool is_outside(const struct agent *a, const struct parsed *ip)
{
	return !addr_ref_is_none(ip->dst) && addr_ref_equal(ip->dst, a->config->outside[ip->is_ip6].addr);
}

static void encapsulate_for(const struct agent *a, struct agent_packet *p, struct addr_ref dip)
{
	const struct addr_ref way = agent_config_way_to(a->config, dip);
	fastpath_encapsulate(a, p, way, addr_ref_is_ip6(way) ? agent_addr6(a, way) : NULL);
	eth_put(p->frame, &a->settings.uplink_mac, &a->settings.uplink_mac, addr_ref_is_ip6(way));
}

// A flow of the outside address is found whichever DIP of this host the outer header names.
bool whole_wrap(struct agent *a, struct agent_packet *p, const struct parsed *ip)
{
	const struct agent_whole *w = whole_any(a) ? find_receiver(a, p, ip) : NULL;
	struct addr_ref dip = w != NULL && w->is_direct ? w->dip : ADDR_REF_NONE;
	if (w == NULL && is_outside(a, ip)) {
		dip = moved_any(a) ? moved_dip_of_outside(a, p, ip) : ADDR_REF_NONE;
		dip = addr_ref_is_none(dip) ? a->config->outside[ip->is_ip6].any_dip : dip;
	}
	if (addr_ref_is_none(dip) || ip->l3_bytes > UINT16_MAX - ENCAP6_BYTES)
		return false;
	p->ip = *ip;
	if (w == NULL)
		counter_add(&a->counters.outside_inbound_packets, packet_count(p));
	encapsulate_for(a, p, dip);
	return true;
}

bool whole_takes_no_offers(const struct agent *a, const struct agent_packet *p)
{
	return is_outside(a, &p->ip) || (whole_any(a) && find_receiver(a, p, &p->ip) != NULL);
}

// ---- Out ----

const struct agent_whole *whole_of_sender(const struct agent *a, const struct agent_packet *p, const struct parsed *ip)
{
	const struct agent_whole *w = whole_map_lookup(&a->config->wholes, ip->src);
	return w == NULL || outbound_is_to_inside(a, p, ip) ? NULL : w;
}

// The VM of another whole VIP that the packet goes to without a mux; a VM's own VIP is always one. NULL: none. What does not fit the
// tunnel, the mux cuts or answers; and it keeps fragments together.
static const struct agent_whole *find_peer(const struct agent *a, const struct agent_packet *p,
                                           const struct agent_whole *w)
{
	const struct agent_whole *peer = find_vip(a, addr_of(p, &p->ip, NAT_DESTINATION), p->ip.is_ip6);
	if (peer == NULL || packet_is_piece(p, p->ip.is_ip6))
		return NULL;
	const bool is_itself = addr_ref_equal(peer->vip, w->vip) && (peer->rules == NULL || peer->rules->n_endpoints == 0);
	if (!is_itself && !(w->is_peer && peer->is_peer))
		return NULL;
	const bool is_ip6 = addr_ref_is_ip6(agent_config_way_to(a->config, peer->dip));
	const bool has_address = is_ip6 ? !ip6_is_unspecified(a->settings.address6) : a->settings.address != 0;
	return has_address && (peer->port != AGENT_NO_PORT || packet_fits(p, fastpath_most_bytes(a, is_ip6))) ? peer : NULL;
}

static void send_to_peer(struct agent *a, struct agent_packet *p, const struct agent_whole *peer)
{
	counter_add(&a->counters.fastpath_packets, 1);
	counter_add(&a->counters.fastpath_bytes, p->ip.l3_bytes);
	encapsulate_for(a, p, peer->dip);
	if (peer->port == AGENT_NO_PORT) {
		verdict_to_gateway(a, p, p->hash, frame_ether_type(p->frame) == be16_from(ETHER_IP6));
		return;
	}
	if (p->segment_bytes != 0)
		p->len |= AGENT_LARGE;
	agent_inbound(a, p, 1);
	p->wait = WAIT_NOTHING;
}

// The packet is the VIP's by now.
static void leave(struct agent *a, struct agent_packet *p, const struct agent_whole *w)
{
	if ((p->ip.tcp_flags & TCP_SYN) != 0 && nat_clamp_mss(p->frame, &p->ip, agent_mss(a, w->port, w->dip)))
		counter_add(&a->counters.mss_clamped, 1);
	counter_add(&a->counters.whole_outbound_packets, packet_count(p));
	const struct agent_whole *peer = find_peer(a, p, w);
	if (peer != NULL) {
		send_to_peer(a, p, peer);
		return;
	}
	outbound_forward_as(a, p, p->ip.is_ip6);
	if (p->reason != DROP_NONE)
		return;
	counter_add(&a->counters.outbound_packets, 1);
	counter_add(&a->counters.outbound_bytes, p->ip.l3_bytes);
}

void whole_send(struct agent *a, struct agent_packet *p, const struct agent_whole *w)
{
	rewrite(a, p, NAT_SOURCE, w->vip);
	leave(a, p, w);
}

static const struct agent_whole *find_on_interface(const struct agent *a, uint16_t port, const uint8_t *addr,
                                                   bool is_ip6)
{
	const struct agent_whole *w = whole_any(a) ? find_vip(a, addr, is_ip6) : NULL;
	return w != NULL && w->as_is && w->port == port ? w : NULL;
}

bool whole_is_on_interface(const struct agent *a, uint16_t port, const uint8_t *addr, bool is_ip6)
{
	return find_on_interface(a, port, addr, is_ip6) != NULL;
}

// The walls judge the first fragment, and the others follow it.
static void send_walled_fragment(struct agent *a, struct agent_packet *p, const struct agent_whole *w)
{
	bool goes_on;
	struct fragment_decision decision;
	struct fragment_datagram *d = fragmented_take(a, p, FLOW_REPLY, &goes_on, &decision);
	if (goes_on || (d != NULL && passes_walls_as_is(a, p, w, FLOW_REPLY)))
		leave(a, p, w);
	if (d != NULL)
		fragmented_decide_outbound(a, p, d, p->ip.src);
}

static void send_as_is(struct agent *a, struct agent_packet *p, const struct agent_whole *w, enum drop_reason reason)
{
	const struct addr_ref peer = packet_peer(p, &p->ip);
	const uint16_t to = addr_ref_is_none(peer) ? AGENT_NO_PORT : agent_config_lookup_dip(a->config, peer);
	const bool is_walled = outbound_is_walled(a, p);
	if (p->segment_bytes != 0 && to != AGENT_NO_PORT && !oversized_fits_port(a, p, to))
		p->verdict = AGENT_CUT;
	else if (reason == DROP_FRAGMENT && a->fragments != NULL && (is_walled || to != AGENT_NO_PORT))
		send_walled_fragment(a, p, w);
	else if (!is_walled || passes_walls_as_is(a, p, w, FLOW_REPLY))
		leave(a, p, w);
}

COLD_PATH bool whole_send_as_is(struct agent *a, struct agent_packet *p, struct parsed ip, enum drop_reason reason)
{
	const struct agent_whole *w = find_on_interface(a, p->port, addr_of(p, &ip, NAT_SOURCE), ip.is_ip6);
	if (w == NULL)
		return false;
	const struct flow_key key = packet_key(p->frame, &ip, FLOW_REPLY);
	p->ip = ip;
	p->hash = flow_table_hash(&a->flows, &key);
	if (is_martian(addr_of(p, &ip, NAT_DESTINATION), ip.is_ip6)) {
		verdict_drop(a, p, DROP_BAD_DESTINATION);
	} else if (probe_path_is_destination(a, p->frame, &ip)) {
		verdict_drop(a, p, DROP_PROBE_NOT_ANSWER);
	} else if (ip_protocol_is_tunnel(ip.protocol) && outbound_is_to_inside(a, p, &ip)) {
		verdict_drop(a, p, DROP_VM_ENCAP);
	} else if (ip.l3_bytes <= a->uplink_mtu || oversized_leaves_vm(a, p, &ip)) {
		struct large_counters counters = large_counters_outbound(a);
		send_as_is(a, p, w, reason);
		if (p->segment_bytes != 0)
			large_counters_end(&counters, p);
	}
	return true;
}

bool whole_release_as_is(struct agent *a, struct agent_packet *p)
{
	const struct agent_whole *w = find_on_interface(a, p->port, addr_of(p, &p->ip, NAT_SOURCE), p->ip.is_ip6);
	if (w == NULL)
		return false;
	const struct flow_key key = packet_key(p->frame, &p->ip, FLOW_REPLY);
	const struct sender sender = { w->dip, p->port };
	p->hash = flow_table_hash(&a->flows, &key);
	leave(a, p, w);
	if (a->config->has_egress_limits)
		walled_limit(a, p, 1, &sender);
	return true;
}
