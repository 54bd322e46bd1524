// From the VMs to the world, top to bottom: stage_parse checks every frame of a VM, stage_forward sends it on its way.
#include "common/packet/martian.h"
#include "common/packet/nat.h"
#include "hostagent/core/flows/rewrite.h"
#include "hostagent/core/path/fastpath_forward.h"
#include "hostagent/core/path/flows.h"
#include "hostagent/core/path/fragmented.h"
#include "hostagent/core/path/idle_resets.h"
#include "hostagent/core/path/large.h"
#include "hostagent/core/path/nd_path.h"
#include "hostagent/core/path/outbound.h"
#include "hostagent/core/path/outbound_burst.h"
#include "hostagent/core/path/probe_path.h"
#include "hostagent/core/path/services.h"
#include "hostagent/core/path/source_route.h"
#include "hostagent/core/path/burst6.h"
#include "hostagent/core/path/whole_burst.h"

// ---- Stage 1: is it the VM's to send? ----

static bool has_address(const struct agent *a, uint16_t port, be32 addr)
{
	return agent_config_lookup_dip(a->config, arp_addr_ref(addr)) == port ||
	       whole_is_on_interface(a, port, (const uint8_t *)&addr, false);
}

// The VM's whole world is behind the gateway: whatever it asks for, the answer is the gateway's MAC. Not for its own
// address, so that its duplicate address detection (RFC 5227) finds no duplicate.
static void on_arp(struct agent *a, struct agent_packet *p)
{
	static const struct mac gateway = AGENT_GATEWAY_MAC;
	struct arp_info arp;
	enum drop_reason reason = arp_parse(p->frame, p->len, &arp);
	if (reason != DROP_NONE) {
		verdict_drop(a, p, reason);
		return;
	}
	if (!mac_equal(&arp.sender_mac, &a->config->ports[p->port].mac)) {
		verdict_drop(a, p, DROP_SPOOFED_MAC);
		return;
	}
	bool is_probe = arp.sender_ip == 0;
	if (!is_probe && !has_address(a, p->port, arp.sender_ip)) {
		verdict_drop(a, p, DROP_SPOOFED_SOURCE);
		return;
	}
	bool is_own = arp.sender_ip == arp.target_ip || has_address(a, p->port, arp.target_ip);
	if (arp.operation != ARP_REQUEST || is_own) {
		verdict_drop(a, p, DROP_NOT_FOR_US);
		return;
	}
	arp_write_reply(p->frame, &gateway);
	p->len = ARP_FRAME_BYTES;
	p->verdict = AGENT_TO_VM;
	counter_add(&a->counters.arp_replies, 1);
}

// May a packet of this VM be a flow's?
static bool may_have_flow(const struct agent *a, const struct agent_packet *p, const struct parsed *ip)
{
	return dip_flows_read(&a->dip_flows, ip->src) > 0 || outbound_snat(a, p, ip) != NULL ||
	       (agent_config_has_service(a->config, ip->src) && !packet_is_to_cluster(a, p, ip));
}

// What has no flow and can have none: a header that is none, another protocol. A DIP that is SNATed does not
// reach the outside with it.
COLD_PATH static void forward_without_flow(struct agent *a, struct agent_packet *p, struct parsed ip,
                                           enum drop_reason reason)
{
	if (probe_path_is_destination(a, p->frame, &ip)) {
		probe_path_answer(a, p, ip, reason);
		return;
	}
	if (outbound_snat(a, p, &ip) != NULL) {
		verdict_drop(a, p, reason);
		return;
	}
	struct flow_key key = packet_key(p->frame, &ip, FLOW_REPLY);
	p->ip = ip;
	p->hash = flow_table_hash(&a->flows, &key); // chooses among several gateways
	outbound_forward_plain(a, p);
}

// An echo request that is SNATed has its identifier for a port; an error belongs to the flow of the packet inside.
COLD_PATH static void on_icmp(struct agent *a, struct agent_packet *p, struct parsed ip)
{
	const struct icmp_header *icmp = (const struct icmp_header *)(p->frame + ip.l4_off);
	struct icmp_error error;
	if (probe_path_is_destination(a, p->frame, &ip)) {
		probe_path_answer(a, p, ip, DROP_NONE);
		return;
	}
	bool is_error = ip.is_ip6 ? icmp6_type_is_error(icmp->type) : icmp_type_is_error(icmp->type);
	if (icmp->type == (ip.is_ip6 ? ICMP6_ECHO : ICMP_ECHO) && outbound_snat(a, p, &ip) != NULL) {
		ip.src_port = icmp->id;
		packet_wait_flow(a, p, &ip, FLOW_REPLY);
	} else if (error_read(a, p->frame, &ip, FLOW_REPLY, &error)) {
		struct flow_key key = error_key(p->frame, &error, FLOW_REPLY);
		packet_wait_for(a, p, &ip, &key, WAIT_ERROR);
	} else {
		forward_without_flow(a, p, ip, is_error ? DROP_ICMP_UNKNOWN : DROP_SNAT_UNSUPPORTED);
	}
}

// A protocol without ports: it may be the reply of a flow that an endpoint for all protocols has.
COLD_PATH static void on_other(struct agent *a, struct agent_packet *p, struct parsed ip)
{
	if (!may_have_flow(a, p, &ip) || !packet_has_l4(&ip))
		forward_without_flow(a, p, ip, DROP_SNAT_UNSUPPORTED);
	else
		packet_wait_flow(a, p, &ip, FLOW_REPLY);
}

// The sender's, or those of a VM of this host that it is for.
static bool meets_walls(const struct agent *a, const struct agent_packet *p, const struct parsed *ip)
{
	const uint16_t to = agent_config_lookup_dip(a->config, packet_peer(p, ip));
	return walled_is_concerned(a, p->port, p->frame, ip, FLOW_REPLY) ||
	       (to != AGENT_NO_PORT && a->config->is_walled[to]);
}

// What of it need not be translated or judged is not looked at more closely.
COLD_PATH static void on_fragment(struct agent *a, struct agent_packet *p, struct parsed ip)
{
	if (a->fragments == NULL || !(may_have_flow(a, p, &ip) || meets_walls(a, p, &ip)) ||
	    probe_path_is_destination(a, p->frame, &ip)) {
		forward_without_flow(a, p, ip, DROP_SNAT_UNSUPPORTED);
		return;
	}
	p->ip = ip;
	p->hash = 0;
	p->wait = WAIT_FRAGMENT;
}

// What holds for a packet from any address of the VM. True: it has its verdict.
COLD_PATH static bool ends_here(struct agent *a, struct agent_packet *p, struct parsed ip, enum drop_reason reason)
{
	if (!ip.is_ip6 || !source_route_is_hidden6(p->frame, ip))
		return gateway_echo_take(a, p, ip, reason);
	verdict_drop(a, p, DROP_IP6_EXTENSION);
	return true;
}

// A packet that is the VM's to send. What carries another packet is what hosts and muxes speak: it leaves with a whole VIP only.
__attribute__((noinline)) static void on_sent(struct agent *a, struct agent_packet *p, struct parsed ip,
                                              enum drop_reason reason)
{
	if (ends_here(a, p, ip, reason))
		return;
	if (ip_protocol_is_tunnel(ip.protocol) && (!whole_any(a) || whole_of_sender(a, p, &ip) == NULL)) {
		verdict_drop(a, p, DROP_VM_ENCAP);
		return;
	}
	if (ip_protocol_is_tunnel(ip.protocol) && reason == DROP_NONE)
		forward_without_flow(a, p, ip, DROP_VM_ENCAP);
	else if (reason == DROP_NONE && packet_is_icmp(&ip))
		on_icmp(a, p, ip);
	else if (reason == DROP_NONE)
		on_other(a, p, ip);
	else if (reason == DROP_FRAGMENT)
		on_fragment(a, p, ip);
	else
		forward_without_flow(a, p, ip, DROP_SNAT_UNSUPPORTED);
}

COLD_PATH static void on_other_source(struct agent *a, struct agent_packet *p, struct parsed ip,
                                      enum drop_reason reason)
{
	if (ends_here(a, p, ip, reason))
		return;
	if (!whole_any(a) || !whole_send_as_is(a, p, ip, reason))
		verdict_drop(a, p, DROP_SPOOFED_SOURCE);
}

static inline void on_ip4(struct agent *a, struct agent_packet *p)
{
	struct parsed ip;
	enum drop_reason reason = parse_ip4(p->frame, p->len, ETH_BYTES, &ip);
	if (!reason_is_carried(reason)) {
		verdict_drop(a, p, reason);
		return;
	}
	if (__builtin_expect(ip.l4_off != ETH_BYTES + IP4_BYTES, 0) &&
	    source_route_is_in_options(p->frame + ETH_BYTES + IP4_BYTES, ip.l4_off - (uint32_t)(ETH_BYTES + IP4_BYTES))) {
		verdict_drop(a, p, DROP_SOURCE_ROUTE);
		return;
	}
	// An IPv4 packet from 0.0.0.0/8 would have the handle of an IPv6 DIP (common/packet/addr_ref.h).
	if (__builtin_expect(addr_ref_is_handle(ip.src), 0) || agent_config_lookup_dip(a->config, ip.src) != p->port) {
		on_other_source(a, p, ip, reason);
		return;
	}
	if (__builtin_expect(ip.l3_bytes > a->uplink_mtu, 0) && !oversized_leaves_vm(a, p, &ip))
		return;
	if (__builtin_expect(reason == DROP_NONE && (ip.protocol == IP_PROTO_TCP || ip.protocol == IP_PROTO_UDP), 1))
		packet_wait(a, p, &ip, WAIT_REPLY);
	else
		on_sent(a, p, ip, reason);
}

// Whom nothing is forwarded to: groups, this host, one segment.
__attribute__((noinline)) static void on_ip6(struct agent *a, struct agent_packet *p)
{
	struct parsed ip;
	enum drop_reason reason = parse_ip6(p->frame, p->len, ETH_BYTES, &ip);
	if (!reason_is_carried(reason)) {
		verdict_drop(a, p, reason);
		return;
	}
	if (__builtin_expect(reason == DROP_NONE && nd_is_nd(p->frame, &ip), 0)) {
		nd_path_vm(a, p, &ip);
		return;
	}
	if (mac_is_group(&((const struct eth_header *)p->frame)->dst)) {
		dhcp_path_take(a, p);
		return;
	}
	p->remote_handle = parsed_handle_outbound(a, p->frame, &ip);
	if (addr_ref_is_none(ip.src) || agent_config_lookup_dip(a->config, ip.src) != p->port) {
		on_other_source(a, p, ip, reason);
		return;
	}
	if (ip6_is_martian(parsed_dst6(p->frame, &ip))) {
		if (!gateway_echo_take(a, p, ip, reason))
			verdict_drop(a, p, DROP_BAD_DESTINATION);
		return;
	}
	if (__builtin_expect(ip.l3_bytes > a->uplink_mtu, 0) && !oversized_leaves_vm(a, p, &ip))
		return;
	if (reason == DROP_NONE && (ip.protocol == IP_PROTO_TCP || ip.protocol == IP_PROTO_UDP))
		packet_wait(a, p, &ip, WAIT_REPLY6);
	else
		on_sent(a, p, ip, reason);
}

__attribute__((noinline)) static void on_other_type(struct agent *a, struct agent_packet *p, be16 type)
{
	vm_macs_note_own(&a->vm_macs, p->port);
	if (type == be16_from(ETHER_ARP))
		on_arp(a, p);
	else if (type == be16_from(ETHER_IP6))
		on_ip6(a, p);
	else
		verdict_drop(a, p, DROP_ETHER_TYPE);
}

static __attribute__((noinline)) void stage_parse(struct agent *a, struct agent_packet *p)
{
	p->wait = WAIT_NOTHING;
	p->reason = DROP_NONE;
	if (a->config == NULL) {
		verdict_drop(a, p, DROP_NO_CONFIG);
		return;
	}
	if (p->len < ETH_BYTES) {
		verdict_drop(a, p, DROP_RUNT);
		return;
	}
	const struct eth_header *eth = (const struct eth_header *)p->frame;
	if (!mac_equal(&eth->src, &a->config->ports[p->port].mac)) {
		vm_macs_note_other(&a->vm_macs, p->port, &eth->src);
		verdict_drop(a, p, DROP_SPOOFED_MAC);
		return;
	}
	if (__builtin_expect(eth->ether_type != be16_from(ETHER_IP4), 0)) {
		on_other_type(a, p, eth->ether_type);
		return;
	}
	// Any single destination is the gateway's (see on_arp), also one that the VM knew before it was attached here.
	if (mac_is_group(&eth->dst)) {
		dhcp_path_take(a, p);
		return;
	}
	on_ip4(a, p);
}

static void stage_parse_large(struct agent *a, struct agent_packet *p)
{
	if (!large_begin_outbound(p))
		return;
	stage_parse(a, p);
	if (p->wait != WAIT_NOTHING)
		p->wait = WAIT_LARGE;
}

static void stage_parse_any(struct agent *a, struct agent_packet *p)
{
	if (__builtin_expect(p->segment_bytes == 0, 1))
		stage_parse(a, p);
	else
		stage_parse_large(a, p);
}

// ---- Stage 2: the flow is on its way, or, when it will be a new one of SNAT, what says which ports are in use ----

static inline bool is_new_connection(const struct agent *a, const struct agent_packet *p)
{
	return (p->wait == WAIT_REPLY || p->wait == WAIT_REPLY6) && p->candidate == FLOW_NO_CANDIDATE &&
	       tcp_is_syn(p->ip.tcp_flags) && a->snat != NULL;
}

// From the burst path to the others', as stage 1 would have it.
static inline void leave_burst_path(struct agent_packet *p)
{
	if (p->wait == WAIT_BURST) {
		burst_parse(p, ETH_BYTES);
		p->wait = WAIT_REPLY;
	} else {
		burst6_parse(p, ETH_BYTES);
		p->wait = WAIT_REPLY6;
	}
}

// Says whether it will begin a connection.
static inline bool stage_prefetch(struct agent *a, struct agent_packet *p)
{
	if (__builtin_expect(p->wait == WAIT_BURST, 1)) {
		p->candidate = flow_table_prefetch_entry(&a->flows, p->hash);
	} else {
		if (p->wait == WAIT_NOTHING)
			return false;
		p->candidate = packet_prefetch_entry(a, p, p->wait == WAIT_BURST6 || p->wait == WAIT_REPLY6);
	}
	if (__builtin_expect(p->candidate != FLOW_NO_CANDIDATE, 1))
		return false;
	if (p->wait == WAIT_BURST || p->wait == WAIT_BURST6)
		leave_burst_path(p);
	if (!is_new_connection(a, p))
		return false;
	struct flow_tuple tuple = outbound_tuple(p);
	snat_prefetch_destination(a->snat, &tuple);
	return true;
}

static HOT_PATH void stage_prefetch_port(struct agent *a, struct agent_packet *p)
{
	if (!is_new_connection(a, p))
		return;
	struct flow_tuple tuple = outbound_tuple(p);
	snat_prefetch_port(a->snat, &a->flows, &tuple);
}

// ---- Stage 3: a packet of a flow, or the VM's own business ----

static HOT_PATH struct flow_entry *reply_flow(struct agent *a, struct agent_packet *p, bool is_ip6)
{
	struct flow_entry *flow = packet_flow_as(a, p, FLOW_REPLY, is_ip6);
	if (flow == NULL)
		return probe_path_is_destination(a, p->frame, &p->ip) ? NULL : outbound_adopt(a, p);
	bool is_over = tcp_is_syn(p->ip.tcp_flags) && flow_state_is_over(flow_entry_state(flow));
	if (__builtin_expect(!is_over, 1))
		return flow;
	agent_flow_remove(a, flow); // the VM itself connects, from a port that it used or served before
	counter_add(&a->counters.flows_replaced, 1);
	return NULL;
}

// The packet is the VIP's by now, addresses and checksums.
static HOT_PATH void forward_translated_as(struct agent *a, struct agent_packet *p, bool is_ip6)
{
	outbound_forward_as(a, p, is_ip6);
	if (p->reason != DROP_NONE)
		return;
	counter_add(&a->counters.outbound_packets, 1);
	counter_add(&a->counters.outbound_bytes, p->ip.l3_bytes);
}

static void forward_translated(struct agent *a, struct agent_packet *p)
{
	forward_translated_as(a, p, p->ip.is_ip6);
}

// Of a VM: a SYN-ACK, or the SYN of a connection of its own.
static void on_syn(struct agent *a, struct agent_packet *p, struct flow_entry *flow)
{
	uint32_t isn = be32_to(((const struct tcp_header *)(p->frame + p->ip.l4_off))->seq);
	bool is_first = flow_entry_state(flow) == FLOW_SYN_ACK && flow->vm_isn != isn && tcp_is_syn_ack(p->ip.tcp_flags);
	flow_entry_note_isn(flow, isn);
	if (nat_clamp_mss(p->frame, &p->ip, agent_mss(a, p->port, flow->dip)))
		counter_add(&a->counters.mss_clamped, 1);
	if (is_first && a->fastpath != NULL && !flow_entry_has_fastpath(flow))
		fastpath_on_syn_ack(a, p, flow);
}

// Says the error that nobody takes such packets there?
static bool is_refusal(const uint8_t *frame, const struct parsed *ip)
{
	const struct icmp_header *icmp = (const struct icmp_header *)(frame + ip->l4_off);
	if (!ip->is_ip6)
		return icmp->type == ICMP_UNREACHABLE &&
		       (icmp->code == ICMP_PORT_UNREACHABLE || icmp->code == ICMP_PROTOCOL_UNREACHABLE);
	return (icmp->type == ICMP6_UNREACHABLE && icmp->code == ICMP6_PORT_UNREACHABLE) ||
	       (icmp->type == ICMP6_PARAMETER_PROBLEM && icmp->code == ICMP6_UNKNOWN_NEXT_HEADER);
}

// Is the flow one of an endpoint whose refusals count against its DIP?
static bool is_watched(const struct agent_config *c, const struct flow_entry *flow)
{
	uint32_t n;
	const struct agent_service *s =
		agent_config_find_services(c, flow->dip, flow->dip_port, flow_entry_protocol(flow), &n);
	for (uint32_t i = 0; i < n; i++)
		if (addr_ref_equal(s[i].endpoint.vip, flow->vip) && s[i].endpoint.vip_port == flow->vip_port)
			return s[i].is_watched;
	return false;
}

// From the VM, about a packet that it received: to who sent that.
COLD_PATH static void forward_error(struct agent *a, struct agent_packet *p)
{
	struct icmp_error error;
	struct flow_entry *flow = error_flow(a, p, FLOW_REPLY, &error);
	if (flow == NULL || addr_ref_equal(flow->vip, flow->dip)) {
		forward_without_flow(a, p, p->ip, DROP_ICMP_UNKNOWN);
		return;
	}
	if (is_refusal(p->frame, &p->ip)) {
		if (other_port_take_refusal(a, p, flow, &error))
			return;
		unanswered_on_refused(a, flow);
		if (is_watched(a->config, flow) && refusers_on_refused(&a->refusers, flow, a->now))
			counter_add(&a->counters.services_refusing, 1);
	}
	if (p->ip.is_ip6)
		icmp6_rewrite_error_src(p->frame, &p->ip, &error, flow_table_addrs(&a->flows, flow)->vip, flow->vip_port);
	else
		icmp_rewrite_error_src(p->frame, &p->ip, &error, addr_ref_ip4(flow->vip), flow->vip_port);
	if (flow_entry_has_shown_port(flow))
		icmp_rewrite_error_src_far_port(p->frame, &p->ip, &error, flow->remote_port);
	outbound_forward_as(a, p, p->ip.is_ip6);
	if (p->verdict != AGENT_DROP)
		counter_add(&a->counters.icmp_errors, 1);
}

// A packet that may begin, confirm or end its connection.
__attribute__((noinline)) static void forward_turning(struct agent *a, struct agent_packet *p, struct flow_entry *flow)
{
	rewrite_reply_as(&a->flows, p->frame, &p->ip, flow, flow_entry_any_deltas(&a->flows, flow), p->ip.is_ip6);
	if ((p->ip.tcp_flags & TCP_SYN) != 0)
		on_syn(a, p, flow);
	else if (__builtin_expect(a->refusers.n_used != 0, 0) && p->ip.protocol == IP_PROTO_UDP)
		refusers_on_answered(&a->refusers, flow);
	forward_translated(a, p);
}

// Of a flow that uses Fastpath, or may: which way it goes is yet to be seen.
COLD_PATH static void forward_fastpath_other(struct agent *a, struct agent_packet *p, struct flow_entry *flow)
{
	if (flow_entry_state(flow) == FLOW_ASKED && idle_resets_take_answer(a, p, flow))
		return;
	if (fastpath_hold(a, p, flow))
		return;
	flow_entry_note_pause(&a->flows, flow);
	agent_flow_touch(a, flow, FLOW_REPLY, p->ip.tcp_flags);
	rewrite_reply_as(&a->flows, p->frame, &p->ip, flow, flow_entry_any_deltas(&a->flows, flow), p->ip.is_ip6);
	if ((p->ip.tcp_flags & TCP_SYN) != 0)
		on_syn(a, p, flow);
	if (fastpath_reconsider(a, p, flow))
		fastpath_send(a, p, fastpath_flow_of(a, flow), p->ip.is_ip6);
	else
		forward_translated(a, p);
}

static HOT_PATH void forward_fastpath(struct agent *a, struct agent_packet *p, struct flow_entry *flow, bool is_ip6)
{
	struct fastpath_flow *d = fastpath_flow_of(a, flow);
	bool was_packed = !is_ip6 && fastpath_unpack(a, flow);
	bool is_steady = flow_state_is_steady(flow->state & FLOW_STATE_MASK, FLOW_REPLY, p->ip.tcp_flags);
	if (__builtin_expect(!is_steady || !fastpath_is_sure(a, p, d, is_ip6), 0)) {
		forward_fastpath_other(a, p, flow);
		return;
	}
	flow_entry_see(&a->flows, flow);
	rewrite_reply_as(&a->flows, p->frame, &p->ip, flow, flow_entry_deltas(flow), is_ip6);
	fastpath_send(a, p, d, is_ip6);
	if (was_packed)
		fastpath_pack(a, flow);
}

__attribute__((noinline)) static void forward_fastpath4(struct agent *a, struct agent_packet *p,
                                                        struct flow_entry *flow)
{
	forward_fastpath(a, p, flow, false);
}

__attribute__((noinline)) static void forward_fastpath6(struct agent *a, struct agent_packet *p,
                                                        struct flow_entry *flow)
{
	forward_fastpath(a, p, flow, true);
}

void outbound_follow(struct agent *a, struct agent_packet *p, const struct fragment_decision *decision)
{
	struct flow_key key = packet_key(p->frame, &p->ip, FLOW_REPLY);
	p->hash = flow_table_hash(&a->flows, &key);
	counter_add(&a->counters.fragments, 1);
	if (decision->way == FRAGMENT_AS_IT_IS) {
		outbound_forward_plain(a, p);
		return;
	}
	if (p->ip.is_ip6)
		nat6_rewrite_fragment_src(p->frame, &p->ip, agent_addr6(a, decision->addr));
	else
		nat_rewrite_fragment_src(p->frame, &p->ip, addr_ref_ip4(decision->addr));
	fragmented_put_id(p->frame, &p->ip, decision->id);
	forward_translated(a, p);
}

static bool frame_is_echo(const uint8_t *frame, const struct parsed *ip)
{
	return ((const struct icmp_header *)(frame + ip->l4_off))->type == (ip->is_ip6 ? ICMP6_ECHO : ICMP_ECHO);
}

static bool may_be_translated(const struct agent *a, const struct agent_packet *p)
{
	if (packet_is_icmp(&p->ip))
		return frame_is_echo(p->frame, &p->ip) && outbound_snat(a, p, &p->ip) != NULL;
	return true;
}

static void forward_one(struct agent *a, struct agent_packet *p);

// The first fragment goes the way of a whole packet, the others after it.
COLD_PATH static void forward_fragment(struct agent *a, struct agent_packet *p)
{
	bool goes_on;
	struct fragment_decision decision;
	struct fragment_datagram *d = fragmented_take(a, p, FLOW_REPLY, &goes_on, &decision);
	if (goes_on)
		outbound_follow(a, p, &decision);
	if (d == NULL)
		return;
	struct addr_ref vm = p->ip.src;
	if (may_be_translated(a, p)) {
		packet_wait_flow(a, p, &p->ip, FLOW_REPLY);
		p->candidate = 0; // as good as any: the flow is looked up
		forward_one(a, p);
	} else {
		forward_without_flow(a, p, p->ip, DROP_SNAT_UNSUPPORTED);
	}
	fragmented_decide_outbound(a, p, d, vm);
}

static HOT_PATH void forward_reply(struct agent *a, struct agent_packet *p, bool is_ip6)
{
	struct flow_entry *flow = reply_flow(a, p, is_ip6);
	if (__builtin_expect(flow == NULL, 0)) {
		flow = outbound_begin(a, p);
		if (flow != NULL)
			forward_turning(a, p, flow);
		return;
	}
	bool is_steady = flow_entry_is_steady(flow, FLOW_REPLY, p->ip.tcp_flags);
	if (__builtin_expect(!is_steady && flow_entry_has_fastpath(flow), 0)) {
		is_ip6 ? forward_fastpath6(a, p, flow) : forward_fastpath4(a, p, flow);
		return;
	}
	if (__builtin_expect(!is_steady, 0))
		flow_entry_note_pause(&a->flows, flow);
	agent_flow_see(a, flow);
	if (__builtin_expect(!is_steady, 0)) {
		if (flow_entry_state(flow) == FLOW_ASKED && idle_resets_take_answer(a, p, flow))
			return;
		agent_flow_move(a, flow, FLOW_REPLY, p->ip.tcp_flags);
	}
	if (__builtin_expect(addr_ref_equal(flow->vip, flow->dip), 0)) {
		outbound_forward_known_plain(a, p, flow);
		return;
	}
	if (__builtin_expect(!is_steady, 0)) {
		forward_turning(a, p, flow);
		return;
	}
	rewrite_reply_as(&a->flows, p->frame, &p->ip, flow, flow_entry_deltas(flow), is_ip6);
	forward_translated_as(a, p, is_ip6);
}

// Not in the way of the other one.
__attribute__((noinline)) static void forward_reply6(struct agent *a, struct agent_packet *p)
{
	forward_reply(a, p, true);
}

// In a place of its own, so that forward_one is no recursion.
__attribute__((noinline)) static void forward_reply4(struct agent *a, struct agent_packet *p)
{
	forward_reply(a, p, false);
}

__attribute__((noinline)) static void forward_large(struct agent *a, struct agent_packet *p)
{
	if (!large_passes_outbound(a, p))
		return;
	struct large_counters counters = large_counters_outbound(a);
	if (p->ip.is_ip6)
		forward_reply6(a, p);
	else
		forward_reply4(a, p);
	large_counters_end(&counters, p);
}

static void forward_one(struct agent *a, struct agent_packet *p)
{
	if (p->wait == WAIT_NOTHING)
		return;
	if (__builtin_expect(p->wait >= WAIT_REPLY6, 0)) {
		if (p->wait == WAIT_REPLY6)
			forward_reply6(a, p);
		else if (p->wait == WAIT_FRAGMENT)
			forward_fragment(a, p);
		else if (p->wait == WAIT_LARGE)
			forward_large(a, p);
		else
			forward_error(a, p);
		return;
	}
	forward_reply(a, p, false);
}

// ---- The burst ----

__attribute__((noinline)) static void forward_scalar(struct agent *a, struct agent_packet *p)
{
	if (p->wait == WAIT_BURST || p->wait == WAIT_BURST6)
		leave_burst_path(p);
	forward_one(a, p);
}

static HOT_PATH void stage_forward(struct agent *a, const struct outbound_burst *burst, struct agent_packet *packets,
                                   uint32_t n)
{
	struct burst_sums sums = { 0 };
	for (uint32_t i = 0; i < n; i++) {
		struct agent_packet *p = &packets[i];
		if (__builtin_expect(p->wait == WAIT_BURST, 1) && outbound_burst_forward(a, burst, p, &sums))
			continue;
		if (p->wait == WAIT_BURST6 && outbound_burst6_forward(a, p, &sums))
			continue;
		forward_scalar(a, p);
	}
	counter_add(&a->counters.outbound_packets, sums.packets);
	counter_add(&a->counters.outbound_bytes, sums.bytes);
	counter_add(&a->counters.fastpath_packets, sums.direct_packets);
	counter_add(&a->counters.fastpath_bytes, sums.direct_bytes);
}

static HOT_PATH void stage_prefetch_all(struct agent *a, struct agent_packet *packets, uint32_t n)
{
	uint32_t n_new = 0;
	for (uint32_t i = 0; i < n; i++)
		n_new += stage_prefetch(a, &packets[i]);
	for (uint32_t i = 0; n_new > 0 && i < n; i++)
		stage_prefetch_port(a, &packets[i]);
	burst_prefetch_fastpath(a, packets, n);
}

static inline bool is_ip6_of_vm(const struct agent *a, const struct agent_packet *p)
{
	const struct eth_header *eth = (const struct eth_header *)p->frame;
	return p->len - ETH_BYTES <= UINT16_MAX && eth->ether_type == be16_from(ETHER_IP6) && !mac_is_group(&eth->dst) &&
	       mac_equal(&eth->src, &a->config->ports[p->port].mac);
}

static HOT_PATH void forward_burst_as(struct agent *a, struct agent_packet *packets, uint32_t n, bool has_wholes)
{
	struct outbound_burst burst = outbound_burst_of(a);
	struct whole_burst wholes = { 0 };
	for (uint32_t i = 0; i < n; i++) {
		struct agent_packet *p = &packets[i];
		if (has_wholes && whole_burst_send(a, &burst, &wholes, p))
			continue;
		if (__builtin_expect(outbound_burst_enter(a, &burst, p), 1))
			continue;
		if (is_ip6_of_vm(a, p) && outbound_burst6_enter(a, p, burst.beyond6_max))
			continue;
		stage_parse_any(a, p);
	}
	if (has_wholes) {
		counter_add(&a->counters.outbound_packets, wholes.n_packets);
		counter_add(&a->counters.outbound_bytes, wholes.n_bytes);
		counter_add(&a->counters.whole_outbound_packets, wholes.n_packets);
		if (wholes.n_packets == n)
			return;
	}
	stage_prefetch_all(a, packets, n);
	stage_forward(a, &burst, packets, n);
}

// A copy of its own, so that hosts without whole VIPs pay nothing for them.
APART static void forward_burst_with_wholes(struct agent *a, struct agent_packet *packets, uint32_t n)
{
	forward_burst_as(a, packets, n, true);
}

APART static void forward_burst(struct agent *a, struct agent_packet *packets, uint32_t n)
{
	if (whole_any(a))
		forward_burst_with_wholes(a, packets, n);
	else
		forward_burst_as(a, packets, n, false);
}

static void forward_each(struct agent *a, struct agent_packet *packets, uint32_t n)
{
	for (uint32_t i = 0; i < n; i++)
		stage_parse_any(a, &packets[i]);
	stage_prefetch_all(a, packets, n);
	for (uint32_t i = 0; i < n; i++)
		forward_one(a, &packets[i]);
}

APART static void forward_limited(struct agent *a, struct agent_packet *packets, uint32_t n,
                                  void (*forward)(struct agent *a, struct agent_packet *packets, uint32_t n))
{
	struct sender senders[AGENT_BURST];
	walled_note_senders(a, packets, n, senders);
	forward(a, packets, n);
	walled_limit(a, packets, n, senders);
}

void agent_outbound(struct agent *a, struct agent_packet *packets, uint32_t n)
{
	if (a->config == NULL)
		forward_each(a, packets, n);
	else if (a->config->has_egress_limits)
		forward_limited(a, packets, n, forward_burst);
	else
		forward_burst(a, packets, n);
}

void agent_outbound_scalar(struct agent *a, struct agent_packet *packets, uint32_t n)
{
	if (a->config != NULL && a->config->has_egress_limits)
		forward_limited(a, packets, n, forward_each);
	else
		forward_each(a, packets, n);
}
