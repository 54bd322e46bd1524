// The burst path (burst.h) of packets to and from a DIP itself, of both families: the traffic between VMs.
//
// A packet takes it if it needs no flow, or has a steady one, which the walls evaluated when it began. resolve/plain.c
// is its twin, and both make the same checks (packet/addresses.h). `is_ip6` is a constant, and a `view` stays in
// registers.
#pragma once

#include "hostagent/core/path/burst/inbound.h"
#include "hostagent/core/path/burst/known.h"
#include "hostagent/core/path/burst/outbound.h"
#include "hostagent/core/path/commit/direct.h"
#include "hostagent/core/path/conntrack/recovery.h"
#include "hostagent/core/path/resolve/self_call.h"

// Returns the packet in the parsed form that the functions of packet/addresses.h take.
FOR_EACH_FAMILY struct packet plain_burst_view(const struct agent_packet *p, enum packet_origin origin, bool is_ip6)
{
	struct packet view = { .frame = p->frame, .origin = (uint8_t)origin, .port = p->port };
	if (is_ip6) {
		view.ip.src = p->in.ip.src;
		view.ip.dst = p->in.ip.dst;
	}
	burst_parse(&view, ETH_BYTES, is_ip6);
	view.peer = is_ip6 && origin == FROM_VM ? p->in.peer : view.ip.dst;
	return view;
}

// Returns the candidate entry if it is the packet's flow, steady and not translated. Otherwise it returns NULL.
static HOT_PATH struct flow_entry *plain_burst_flow(const struct agent *a, const struct packet *view,
                                                    uint32_t candidate, enum flow_direction direction)
{
	struct flow_entry *e = &a->flows.entries[candidate];
	const uint8_t *ip = view->frame + ETH_BYTES;
	struct flow_key key = packet_key(view->frame, &view->ip, direction);
	key.ports = load32(view->frame + view->ip.l4_off);
	key.addrs = view->ip.is_ip6 ? key.addrs : load64(ip + 12);
	return addr_ref_equal(e->vip, e->dip) && flow_entry_has_key(&a->flows, e, &key) &&
	               flow_entry_is_steady(e, direction, view->ip.tcp_flags)
	           ? e
	           : nullptr;
}

// Returns true if the walls need a flow for the packet's connection. Access lists concern only some ports of a VM. This
// check is out of line, like the other rare ones.
APART static bool plain_burst_is_tracked(const struct agent *a, const struct agent_packet *p, enum packet_origin origin,
                                         bool is_ip6)
{
	const struct packet view = plain_burst_view(p, origin, is_ip6);
	const struct flow_tuple tuple = packet_tuple(&view, packet_direction(&view));
	return agent_wants_flow(a, &tuple);
}

// ---- From the uplink ----

// Delivers a packet that has no flow, and records its connection as a direct one.
FOR_EACH_FAMILY void plain_burst_give_untracked(struct agent *a, struct agent_packet *p, bool is_ip6)
{
	const struct packet view = plain_burst_view(p, FROM_NETWORK, is_ip6);
	direct_note(a, p->in.port, packet_reply_key(&view, view.ip.dst, view.ip.dst_port), packet_src(&view), is_ip6,
	            view.ip.tcp_flags);
	burst_give(a, p, p->frame + ETH_BYTES, view.ip.l3_bytes, p->in.port, is_ip6);
	counter_add(&a->counters.inbound_plain_packets, 1);
}

// Returns true if the VM's reply to this packet could be taken for one that must be translated.
APART static bool plain_burst_is_mistakable(const struct agent *a, const struct agent_packet *p, bool is_ip6)
{
	const struct packet view = plain_burst_view(p, FROM_NETWORK, is_ip6);
	return packet_is_mistakable(a, &view) || whole_takes_reply(a, &view);
}

// Returns true if the flow of a packet from the uplink must be looked up before it is delivered. Without ranges and
// whole VIPs, one lookup settles this for all but UDP to an endpoint's port.
FOR_EACH_FAMILY bool plain_burst_needs_flow(const struct agent *a, const struct agent_packet *p, uint16_t port,
                                            bool is_ip6)
{
	const struct agent_config *c = a->config;
	const struct packet view = plain_burst_view(p, FROM_NETWORK, is_ip6);
	if (c->has_walls[port])
		return true;
	if (__builtin_expect((c->ranges.n | c->wholes.n) == 0, 1)) {
		if (agent_config_lookup_service(c, view.ip.dst, view.ip.dst_port, view.ip.protocol) == nullptr)
			return walls_are_concerned(a, &view, port) || (c->n_snats != 0 && plain_burst_is_mistakable(a, p, is_ip6));
		if (__builtin_expect(view.ip.protocol == IP_PROTO_TCP, 1))
			return true;
	}
	return walls_are_concerned(a, &view, port) || plain_burst_is_mistakable(a, p, is_ip6);
}

// Runs stage 1 for a frame of this family to the uplink's MAC address. A packet that needs no flow is delivered at
// once, and the others wait for theirs. Returns false if the frame is not for this path.
FOR_EACH_FAMILY bool plain_burst_enter(struct agent *a, struct agent_packet *p, bool has_members, bool is_ip6)
{
	const uint8_t *ip = p->frame + ETH_BYTES;
	const uint32_t beyond_min = burst_beyond_min(p, ETH_BYTES, is_ip6);
	if (beyond_min > BURST_BEYOND_MAX || !burst_is_usual(ip, beyond_min, is_ip6))
		return false;
	if (is_ip6) {
		p->in.ip.src = flow_table_addr_hash(&a->flows, ip + 8);
		p->in.ip.dst = agent_lookup_handle(a, ip + 24);
	}
	const struct packet view = plain_burst_view(p, FROM_NETWORK, is_ip6);
	const uint16_t port = agent_config_lookup_dip(a->config, view.ip.dst);
	if (port == AGENT_NO_PORT || !burst_port_takes(a, port, view.ip.l3_bytes) ||
	    addr_ref_is_handle(view.ip.dst) != is_ip6 || packet_is_to_host(a, &view) || packet_is_from_prober(a, &view))
		return false;
	if (has_members && packet_enters_network(a, &view, port))
		return false;
	p->in.port = port;
	if (plain_burst_needs_flow(a, p, port, is_ip6)) {
		burst_wait(a, p, ip, FLOW_INBOUND, is_ip6);
		p->wait = is_ip6 ? WAIT_PLAIN6 : WAIT_PLAIN;
		return true;
	}
	p->wait = WAIT_NOTHING;
	p->reason = DROP_NONE;
	plain_burst_give_untracked(a, p, is_ip6);
	return true;
}

// Returns true if the packet may pass without a flow after all. It looks the flow up again, since an earlier packet of
// the burst may have begun one.
APART static bool plain_burst_is_untracked(const struct agent *a, const struct agent_packet *p, bool is_ip6)
{
	return a->config->walls != nullptr && flow_table_candidate(&a->flows, p->in.hash) == FLOW_NO_CANDIDATE &&
	       !plain_burst_is_tracked(a, p, FROM_NETWORK, is_ip6) && !plain_burst_is_mistakable(a, p, is_ip6);
}

// Delivers an untranslated packet to its VM (stage 3). Returns false if the packet leaves the burst path, unchanged.
FOR_EACH_FAMILY bool plain_burst_deliver(struct agent *a, struct agent_packet *p, bool is_ip6)
{
	const struct packet view = plain_burst_view(p, FROM_NETWORK, is_ip6);
	struct flow_entry *e =
		p->in.candidate == FLOW_NO_CANDIDATE ? nullptr : plain_burst_flow(a, &view, p->in.candidate, FLOW_INBOUND);
	if (__builtin_expect(e == nullptr, 0)) {
		if (!plain_burst_is_untracked(a, p, is_ip6))
			return false;
		plain_burst_give_untracked(a, p, is_ip6);
		return true;
	}
	flow_entry_see(&a->flows, e);
	flow_entry_mark_direct(e);
	burst_give(a, p, p->frame + ETH_BYTES, view.ip.l3_bytes, p->in.port, is_ip6);
	counter_add(&a->counters.inbound_plain_packets, 1);
	return true;
}

// ---- From a VM ----

// Returns true if a VM's packet without a flow may be an endpoint's reply, which the scalar path must resolve. The rare
// checks are out of line, so that the view need not survive a call.
APART static bool plain_burst_may_be_adopted(const struct agent *a, const struct agent_packet *p, bool is_ip6)
{
	const struct agent_config *c = a->config;
	const struct packet view = plain_burst_view(p, FROM_VM, is_ip6);
	uint32_t n_services = 0;
	const struct agent_service *services = view.ip.protocol == IP_PROTO_UDP && c->services.n > 0
	                                           ? agent_config_find_udp_services(c, view.ip.src, &n_services)
	                                           : nullptr;
	for (uint32_t i = 0; i < n_services; i++)
		if (services[i].follows_answers || services[i].endpoint.dip_port == view.ip.src_port)
			return true;
	if (a->has_self_calls && self_call_flow_of_reply(a, &view) != nullptr)
		return true;
	if (a->has_open_queries && recovery_lookup(a, &view, p->port) != nullptr)
		return true;
	return agent_config_is_served(c, view.ip.src, view.ip.src_port, view.ip.protocol) &&
	       (c->n_moves > 0 || p->port == c->machine_port || !packet_is_to_cluster(a, &view));
}

// Returns true if a VM's packet may need translation: its sender is a member, or it leaves with a whole VIP or SNAT.
// This path keeps a member's DIP only in packets to its own network, for which the function is not called.
// `e` is the packet's flow, or NULL.
APART static bool plain_burst_is_translated(const struct agent *a, const struct agent_packet *p,
                                            const struct flow_entry *e, bool is_ip6)
{
	const struct packet view = plain_burst_view(p, FROM_VM, is_ip6);
	if (packet_network(a, &view) != nullptr)
		return true;
	if (e != nullptr && flow_entry_is_direct(e))
		return false;
	return whole_of_sender(a, &view) != nullptr ||
	       (agent_config_lookup_snat(a->config, view.ip.src) != nullptr && !packet_is_to_inside(a, &view));
}

// Sends a VM's packet with its DIP's whole VIP. Returns false if the packet must take the scalar path, as a SYN does so
// that its MSS is clamped.
APART static bool plain_burst_send_whole(struct agent *a, struct agent_packet *p, bool is_ip6)
{
	struct packet *in = packet_reset(p, FROM_VM);
	burst_parse(in, ETH_BYTES, is_ip6);
	in->port = p->port;
	in->dip = in->ip.src;
	if (packet_network(a, in) != nullptr && (packet_is_to_open_service(a, in) || packet_is_routed(a, in)))
		return false;
	if (a->has_outside_remotes[p->port][is_ip6] && packet_is_direct(a, in, nullptr))
		return false;
	const struct agent_whole *w = whole_map_lookup(&a->config->wholes, in->ip.src);
	return w != nullptr && (in->ip.tcp_flags & TCP_SYN) == 0 && known_burst_send_whole(a, p, w);
}

// Returns true if a VM's packet has no flow, not even from an earlier packet of the burst, and no resolver would give
// it one.
FOR_EACH_FAMILY bool plain_burst_needs_no_flow(const struct agent *a, const struct agent_packet *p, bool is_ip6)
{
	const struct agent_config *c = a->config;
	const struct packet view = plain_burst_view(p, FROM_VM, is_ip6);
	if (flow_table_candidate(&a->flows, p->in.hash) != FLOW_NO_CANDIDATE ||
	    (walls_are_concerned(a, &view, p->port) && plain_burst_is_tracked(a, p, FROM_VM, is_ip6)))
		return false;
	const bool is_simple = (view.ip.protocol == IP_PROTO_TCP || c->services.n == 0) && c->ranges.n == 0 &&
	                       !a->has_self_calls && !a->has_open_queries &&
	                       agent_config_lookup_service(c, view.ip.src, view.ip.src_port, view.ip.protocol) == nullptr;
	return __builtin_expect(is_simple, 1) || !plain_burst_may_be_adopted(a, p, is_ip6);
}

APART static bool plain_burst_is_to_local_service(const struct agent *a, const struct agent_packet *p, bool is_ip6)
{
	const struct packet view = plain_burst_view(p, FROM_VM, is_ip6);
	return packet_is_to_local_service(a, &view);
}

// Returns true if the local VM at `port` takes the packet without further checks, because it has a steady flow for it
// or needs none. It restarts the idle time of such a flow.
FOR_EACH_FAMILY bool plain_burst_reaches(const struct agent *a, const struct agent_packet *p, uint16_t port,
                                         bool is_ip6)
{
	const bool needs_flow = plain_burst_is_to_local_service(a, p, is_ip6);
	struct packet view = plain_burst_view(p, FROM_VM, is_ip6);
	if (!burst_port_takes(a, port, view.ip.l3_bytes) || port == a->config->machine_port ||
	    a->config->network_of_port[port] != packet_network(a, &view))
		return false;
	if (!needs_flow && !a->config->has_walls[port])
		return true;
	view.ip.src = is_ip6 ? flow_table_addr_hash(&a->flows, packet_src(&view)) : view.ip.src;
	view.ip.dst = view.peer;
	const struct flow_key key = packet_key(view.frame, &view.ip, FLOW_INBOUND);
	const uint32_t candidate = flow_table_prefetch_entry(&a->flows, flow_table_hash(&a->flows, &key));
	if (candidate == FLOW_NO_CANDIDATE) {
		const struct flow_tuple tuple = packet_tuple(&view, FLOW_INBOUND);
		return !needs_flow && agent_owns_port(a, port) && !agent_wants_flow(a, &tuple);
	}
	struct flow_entry *e = plain_burst_flow(a, &view, candidate, FLOW_INBOUND);
	if (e == nullptr)
		return false;
	flow_entry_see(&a->flows, e);
	flow_entry_mark_direct(e);
	return true;
}

// Forwards a VM's packet that has no translated flow to a local VM or the uplink (stage 3). Stage 1 of the outbound
// burst path has taken the packet. Returns false if it leaves the burst path, unchanged.
FOR_EACH_FAMILY bool plain_burst_send(struct agent *a, struct agent_packet *p, bool is_ip6)
{
	if (p->in.candidate == FLOW_NO_CANDIDATE && !plain_burst_needs_no_flow(a, p, is_ip6))
		return false;
	const struct packet view = plain_burst_view(p, FROM_VM, is_ip6);
	struct flow_entry *e =
		p->in.candidate == FLOW_NO_CANDIDATE ? nullptr : plain_burst_flow(a, &view, p->in.candidate, FLOW_REPLY);
	if (e == nullptr && p->in.candidate != FLOW_NO_CANDIDATE)
		return false;
	const uint16_t port = agent_config_lookup_dip(a->config, view.peer);
	if (packet_is_to_prober(a, &view) || packet_is_dhcp_renewal(&view.ip))
		return false;
	bool may_be_translated = (a->config->n_snats | a->config->wholes.n | a->config->n_networks) != 0;
	if (a->config->is_unusual[is_ip6][packet_dst(&view)[0]]) {
		const struct agent_network *network = packet_network(a, &view);
		if (network != nullptr && agent_network_has(network, packet_dst(&view), is_ip6) && !packet_must_keep_ttl(&view))
			may_be_translated = false;
		else if ((!is_ip6 && packet_is_to_martian(&view)) || packet_is_to_networks(a, &view))
			return false;
	}
	if (port != AGENT_NO_PORT) {
		if (!plain_burst_reaches(a, p, port, is_ip6))
			return false;
		burst_give(a, p, p->frame + ETH_BYTES, plain_burst_view(p, FROM_VM, is_ip6).ip.l3_bytes, port, is_ip6);
		counter_add(&a->counters.local_packets, 1);
	} else if (may_be_translated && plain_burst_is_translated(a, p, e, is_ip6)) {
		if (!plain_burst_send_whole(a, p, is_ip6))
			return false;
	} else {
		const struct mac *gateway =
			neighbor_table_select(is_ip6 ? &a->neighbors6 : &a->neighbors, (uint32_t)(p->in.hash >> 32));
		if (gateway == nullptr)
			return false;
		p->verdict = AGENT_TO_UPLINK;
		eth_put(p->frame, gateway, &a->settings.uplink_mac, is_ip6);
		counter_add(&a->counters.outbound_plain_packets, 1);
	}
	if (e != nullptr)
		flow_entry_see(&a->flows, e);
	return true;
}
