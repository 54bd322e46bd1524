// From the uplink to the VMs, top to bottom: stage_parse sees every frame, stage_deliver those that wait for their flow.
#include "common/packet/martian.h"
#include "common/packet/sctp.h"
#include "hostagent/core/chain/chain.h"
#include "hostagent/core/flows/rewrite.h"
#include "hostagent/core/path/chained.h"
#include "hostagent/core/path/fastpath_forward.h"
#include "hostagent/core/path/flows.h"
#include "hostagent/core/path/fragmented.h"
#include "hostagent/core/path/inbound.h"
#include "hostagent/core/path/inbound_burst.h"
#include "hostagent/core/path/large.h"
#include "hostagent/core/path/moved.h"
#include "hostagent/core/path/mux_probe.h"
#include "hostagent/core/path/nd_path.h"
#include "hostagent/core/path/probe_path.h"
#include "hostagent/core/path/burst6.h"
#include "hostagent/core/path/verdict.h"
#include "hostagent/core/path/whole.h"
#include "hostagent/core/path/whole_burst.h"

// ---- Stage 1: what is it, and for whom ----

static void on_arp(struct agent *a, struct agent_packet *p)
{
	struct arp_info arp;
	enum drop_reason reason = arp_parse(p->frame, p->len, &arp);
	if (reason != DROP_NONE) {
		verdict_drop(a, p, reason);
		return;
	}
	neighbor_table_on_arp(&a->neighbors, &arp, a->now);
	const struct ip_addr sender = ip_addr_from_v4(arp.sender_ip);
	agent_note_sender(a, &sender, arp_addr_ref(arp.sender_ip), &arp.sender_mac);
	bool asks_for_dip =
		arp.operation == ARP_REQUEST && a->settings.proxy_arp && agent_answers_for(a, arp_addr_ref(arp.target_ip));
	// A gratuitous ARP of a DIP is its VM's own word, or another host's that has it now: no question to us (RFC 5227).
	if (asks_for_dip && arp.sender_ip != arp.target_ip) {
		arp_write_reply(p->frame, &a->settings.uplink_mac);
		p->len = ARP_FRAME_BYTES;
		p->verdict = AGENT_TO_UPLINK;
		counter_add(&a->counters.arp_replies, 1);
		return;
	}
	bool is_ours = arp.target_ip == a->settings.address || arp.sender_ip == arp.target_ip;
	if (is_ours)
		p->verdict = AGENT_TO_TAP;
	else
		verdict_drop(a, p, DROP_NOT_FOR_US);
}

// What only a VM with the whole VIP gets.
static void deliver_or_drop(struct agent *a, struct agent_packet *p, const struct parsed *ip, enum drop_reason reason)
{
	p->ip = *ip;
	if (!whole_any(a) || !whole_deliver(a, p))
		verdict_drop(a, p, reason);
}

// ICMP to a VIP: the reply to a VM's echo request, whose identifier stands for a port, or an error about what a VM sent.
COLD_PATH static void on_encapsulated_icmp(struct agent *a, struct agent_packet *p, struct parsed ip)
{
	const struct icmp_header *icmp = (const struct icmp_header *)(p->frame + ip.l4_off);
	struct icmp_error error;
	if (icmp->type == (ip.is_ip6 ? ICMP6_ECHO_REPLY : ICMP_ECHO_REPLY)) {
		ip.dst_port = icmp->id;
		packet_wait_flow(a, p, &ip, FLOW_INBOUND);
	} else if (error_read(a, p->frame, &ip, FLOW_INBOUND, &error)) {
		struct flow_key key = error_key(p->frame, &error, FLOW_INBOUND);
		packet_wait_for(a, p, &ip, &key, WAIT_ERROR);
	} else {
		deliver_or_drop(a, p, &ip, DROP_ICMP_UNKNOWN);
	}
}

// A fragment, whose datagram is looked up in its turn, or what is no packet.
COLD_PATH static void on_encapsulated_rest(struct agent *a, struct agent_packet *p, uint32_t len, uint32_t l3_off,
                                           bool is_ip6)
{
	struct parsed ip;
	enum drop_reason reason = frame_parse(p->frame, len, l3_off, is_ip6, &ip);
	if (reason != DROP_FRAGMENT) {
		verdict_drop(a, p, reason == DROP_UDP6_NO_CHECKSUM ? reason : DROP_ENCAP_MALFORMED);
		return;
	}
	if (is_ip6)
		parsed_handle_inbound(a, p->frame, &ip);
	p->ip = ip;
	if (whole_any(a) && whole_deliver_fragment(a, p))
		return;
	if (a->fragments == NULL) {
		verdict_drop(a, p, DROP_FRAGMENT);
		return;
	}
	p->hash = 0;
	p->wait = WAIT_FRAGMENT;
}

// SCTP has ports in flows of SNAT only. False: the packet is of none.
static bool deliver_sctp(struct agent *a, struct agent_packet *p, const struct parsed *ip)
{
	p->ip = *ip;
	p->ip.src_port = sctp_header_of(p->frame, ip)->src_port;
	p->ip.dst_port = sctp_header_of(p->frame, ip)->dst_port;
	const struct flow_key key = packet_key(p->frame, &p->ip, FLOW_INBOUND);
	struct flow_entry *flow = flow_table_lookup(&a->flows, &key, flow_table_hash(&a->flows, &key));
	const uint16_t port =
		flow != NULL && flow_entry_is_snat(flow) ? agent_config_lookup_dip(a->config, flow->dip) : AGENT_NO_PORT;
	if (port == AGENT_NO_PORT)
		return false;
	p->port = port;
	agent_flow_touch(a, flow, FLOW_INBOUND, 0);
	sctp_rewrite_ports(p->frame, ip, flow->remote_port, flow->dip_port);
	rewrite_inbound_as(&a->flows, p->frame, ip, flow, flow_entry_any_deltas(&a->flows, flow), ip->is_ip6);
	inbound_deliver(a, p, ip->is_ip6);
	return true;
}

// A protocol without ports, or whose ports nobody looks at: its flow is known by addresses and protocol. No tunnel inside the tunnel.
COLD_PATH static void on_encapsulated_other(struct agent *a, struct agent_packet *p, struct parsed ip)
{
	if (!ip_protocol_is_any(ip.protocol))
		deliver_or_drop(a, p, &ip, DROP_ENCAP_NO_ENDPOINT);
	else if (!packet_has_l4(&ip))
		verdict_drop(a, p, DROP_L4_LENGTH);
	else if (!sctp_has_ports(&ip) || !deliver_sctp(a, p, &ip))
		packet_wait_flow(a, p, &ip, FLOW_INBOUND);
}

// `source`: of the outer packet.
static inline bool is_from_mux_or_host(const struct agent *a, const struct agent_packet *p, struct addr_ref source)
{
	return __builtin_expect(chained_outer_is_ip6(p), 0)
	           ? agent_config_is_encap_source6(a->config, p->frame + ETH_BYTES + offsetof(struct ip6_header, src),
	                                           source)
	           : agent_config_is_encap_source(a->config, addr_ref_ip4(source));
}

// A packet to a VIP inside one to the DIP (RFC 2003, RFC 2473, RFC 4213). `source`: of the outer one.
static HOT_PATH void on_encapsulated(struct agent *a, struct agent_packet *p, const struct parsed *outer,
                                     struct addr_ref source, bool is_ip6)
{
	struct parsed ip;
	if (!is_from_mux_or_host(a, p, source)) {
		verdict_drop(a, p, DROP_ENCAP_SOURCE);
		return;
	}
	uint32_t len = (uint32_t)outer->l3_off + outer->l3_bytes;
	enum drop_reason reason =
		is_ip6 ? parse_ip6(p->frame, len, outer->l4_off, &ip) : parse_ip4(p->frame, len, outer->l4_off, &ip);
	const bool is_packet = reason == DROP_NONE || reason == DROP_FRAGMENT;
	if (is_packet && !ecn_leave_tunnel(p->frame + outer->l4_off, ip_tos(p->frame + ETH_BYTES))) {
		verdict_drop(a, p, DROP_ENCAP_ECN);
		return;
	}
	if (reason != DROP_NONE) {
		on_encapsulated_rest(a, p, len, outer->l4_off, is_ip6);
		return;
	}
	if (is_ip6)
		parsed_handle_inbound(a, p->frame, &ip);
	if (ip.protocol == IP_PROTO_TCP || ip.protocol == IP_PROTO_UDP)
		packet_wait(a, p, &ip, is_ip6 ? WAIT_INBOUND6 : WAIT_INBOUND);
	else if (packet_is_icmp(&ip))
		on_encapsulated_icmp(a, p, ip);
	else
		on_encapsulated_other(a, p, ip);
}

static void give_plain(struct agent *a, struct agent_packet *p)
{
	verdict_to_vm(a, p, p->port);
	if (p->verdict == AGENT_TO_VM)
		counter_add(&a->counters.inbound_plain_packets, 1);
}

// Would the VM's reply to this packet to the DIP itself be taken for one of an endpoint's flow (outbound_unknown.c)? Not without a
// connection, when it is for an address of the data centre, or could not leave from the DIP in any case.
static HOT_PATH bool is_mistakable(const struct agent *a, const struct agent_packet *p, const struct parsed *ip)
{
	const struct agent_config *c = a->config;
	if (!agent_config_is_served(c, ip->dst, ip->dst_port, ip_protocol_of_endpoint(ip->protocol)))
		return false;
	if (ip->protocol == IP_PROTO_TCP)
		return true;
	const struct addr_ref peer = ip->is_ip6 ? agent_lookup_handle(a, parsed_src6(p->frame, ip)) : ip->src;
	if (agent_config_is_of_cluster(c, peer, packet_remote6(p->frame, ip, FLOW_INBOUND)))
		return false;
	return agent_config_lookup_snat(c, ip->dst) == NULL ||
	       (ip->is_ip6 ? agent_config_is_inside6(c, parsed_src6(p->frame, ip), peer)
	                   : agent_config_is_inside(c, addr_ref_ip4(peer)));
}

// A packet to the DIP itself goes to the VM as it is. What an endpoint's could be is remembered, so that the VM's replies are known not
// to be those of a VIP's lost flow.
static void on_plain(struct agent *a, struct agent_packet *p, const struct parsed *ip, enum drop_reason reason)
{
	if (probe_path_is_source(a, p->frame, ip)) { // the VM's firewall lets that in
		verdict_drop(a, p, DROP_PROBE_NOT_LOCAL);
		return;
	}
	if (reason == DROP_NONE && is_mistakable(a, p, ip)) {
		packet_wait(a, p, ip, WAIT_PLAIN);
		return;
	}
	p->ip = *ip;
	if (!walled_is_concerned(a, p->port, p->frame, ip, FLOW_INBOUND)) {
		give_plain(a, p);
	} else if (reason == DROP_NONE) {
		packet_wait(a, p, ip, WAIT_PLAIN);
	} else if (reason == DROP_FRAGMENT && a->fragments != NULL) {
		p->hash = 0;
		p->wait = WAIT_FRAGMENT;
	} else {
		verdict_drop(a, p, reason);
	}
}

// All but IPv4 in IPv4, out of whose way they are.
__attribute__((noinline)) static void on_encapsulated6(struct agent *a, struct agent_packet *p,
                                                       const struct parsed *outer, struct addr_ref source)
{
	on_encapsulated(a, p, outer, source, true);
}

__attribute__((noinline)) static void on_encapsulated4(struct agent *a, struct agent_packet *p,
                                                       const struct parsed *outer, struct addr_ref source)
{
	on_encapsulated(a, p, outer, source, false);
}

static void on_tunnel(struct agent *a, struct agent_packet *p, const struct parsed *ip, enum drop_reason reason,
                      struct addr_ref source)
{
	if (reason != DROP_NONE)
		verdict_drop(a, p, reason); // a piece of an encapsulated packet is nothing that a VM may see
	else if (ip->protocol == IP_PROTO_IPIP)
		on_encapsulated4(a, p, ip, source);
	else
		on_encapsulated6(a, p, ip, source);
}

static void stage_parse(struct agent *a, struct agent_packet *p);

// To an address that is no DIP here: is it a via, one whose packets come without a mux, or one that has moved?
COLD_PATH static void on_via(struct agent *a, struct agent_packet *p, struct parsed ip, enum drop_reason reason,
                             struct addr_ref source)
{
	if (whole_wrap(a, p, &ip)) {
		stage_parse(a, p);
		return;
	}
	if (moved_any(a) && moved_send_on(a, p, &ip, reason, source))
		return;
	p->dip = addr_ref_is_none(ip.dst) ? ADDR_REF_NONE : agent_config_dip_of_via(a->config, ip.dst);
	p->port = addr_ref_is_none(p->dip) ? AGENT_NO_PORT : agent_config_lookup_dip(a->config, p->dip);
	if (p->port == AGENT_NO_PORT || !ip_protocol_is_tunnel(ip.protocol))
		verdict_drop(a, p, DROP_NOT_FOR_US);
	else
		on_tunnel(a, p, &ip, reason, source);
}

// To the host's own address. False: it is no packet that another host has sent on.
COLD_PATH static bool on_moved(struct agent *a, struct agent_packet *p, struct parsed ip, enum drop_reason reason)
{
	const enum moved_taking taking = reason == DROP_NONE && moved_any(a) ? moved_take(a, p, &ip) : MOVED_NOT;
	if (taking == MOVED_RESTORED)
		stage_parse(a, p);
	return taking != MOVED_NOT;
}

// To a DIP over IPv4: what is plain, IPv6 inside, and pieces.
__attribute__((noinline)) static void on_rest(struct agent *a, struct agent_packet *p, struct parsed ip,
                                              enum drop_reason reason)
{
	if (ip_protocol_is_tunnel(ip.protocol))
		on_tunnel(a, p, &ip, reason, ip.src);
	else
		on_plain(a, p, &ip, reason);
}

static inline void on_ip4(struct agent *a, struct agent_packet *p)
{
	struct parsed ip;
	enum drop_reason reason = parse_ip4(p->frame, p->len, ETH_BYTES, &ip);
	if (!reason_is_carried(reason)) {
		verdict_drop(a, p, reason);
		return;
	}
	if (addr_ref_equal(ip.dst, addr_ref_of_ip4(a->settings.address))) {
		if (!on_moved(a, p, ip, reason) && (reason != DROP_NONE || !mux_probe_take_own(a, p, &ip)))
			p->verdict = AGENT_TO_TAP;
		return;
	}
	if (a->config == NULL) {
		verdict_drop(a, p, DROP_NO_CONFIG);
		return;
	}
	if (__builtin_expect(addr_ref_is_ip6(ip.dst),
	                     0)) { // 0.0.0.0/8 and 240.0.0.0/4 are names and tags of IPv6, and no host's
		verdict_drop(a, p, DROP_NOT_FOR_US);
		return;
	}
	p->dip = ip.dst;
	p->port = agent_config_lookup_dip(a->config, ip.dst);
	if (__builtin_expect(p->port == AGENT_NO_PORT, 0))
		on_via(a, p, ip, reason, ip.src);
	else if (__builtin_expect(ip.protocol == IP_PROTO_IPIP && reason == DROP_NONE, 1))
		on_encapsulated(a, p, &ip, ip.src, false);
	else
		on_rest(a, p, ip, reason);
}

// To a DIP or its via, over IPv6. Neighbor Discovery is of the segment, and no VM's.
static inline void on_ip6_for_us(struct agent *a, struct agent_packet *p, struct parsed *ip, enum drop_reason reason)
{
	parsed_handle_inbound(a, p->frame, ip);
	p->dip = ip->dst;
	p->port = addr_ref_is_none(ip->dst) ? AGENT_NO_PORT : agent_config_lookup_dip(a->config, ip->dst);
	if (__builtin_expect(reason == DROP_NONE && nd_is_nd(p->frame, ip), 0))
		nd_path_uplink(a, p, ip);
	else if (ip_protocol_is_tunnel(ip->protocol) && p->port != AGENT_NO_PORT)
		on_tunnel(a, p, ip, reason, agent_lookup_handle(a, parsed_src6(p->frame, ip)));
	else if (p->port != AGENT_NO_PORT)
		on_plain(a, p, ip, reason);
	else
		on_via(a, p, *ip, reason, agent_lookup_handle(a, parsed_src6(p->frame, ip)));
}

__attribute__((noinline)) static void on_ip6(struct agent *a, struct agent_packet *p)
{
	struct parsed ip;
	enum drop_reason reason = parse_ip6(p->frame, p->len, ETH_BYTES, &ip);
	if (!reason_is_carried(reason)) {
		verdict_drop(a, p, reason);
		return;
	}
	if (__builtin_expect(nd_path_is_own(a, p->frame, &ip), 0)) {
		if (!on_moved(a, p, ip, reason))
			nd_path_own(a, p, &ip, reason);
	} else if (a->config == NULL) {
		verdict_drop(a, p, DROP_NO_CONFIG);
	} else {
		on_ip6_for_us(a, p, &ip, reason);
	}
}

static __attribute__((noinline)) void stage_parse(struct agent *a, struct agent_packet *p)
{
	p->wait = WAIT_NOTHING;
	p->reason = DROP_NONE;
	if (p->len < ETH_BYTES) {
		verdict_drop(a, p, DROP_RUNT);
		return;
	}
	be16 type = frame_ether_type(p->frame);
	bool is_to_us = mac_equal(&((const struct eth_header *)p->frame)->dst, &a->settings.uplink_mac);
	if (__builtin_expect(type == be16_from(ETHER_IP4) && is_to_us, 1))
		on_ip4(a, p);
	else if (type == be16_from(ETHER_ARP))
		on_arp(a, p);
	else if (type == be16_from(ETHER_IP6) && mac_is_group((const struct mac *)p->frame))
		nd_path_group(a, p);
	else if (!is_to_us)
		verdict_drop(a, p, DROP_NOT_FOR_US);
	else if (type == be16_from(ETHER_IP6))
		on_ip6(a, p);
	else
		verdict_drop(a, p, DROP_ETHER_TYPE);
}

static void stage_parse_large(struct agent *a, struct agent_packet *p)
{
	if (!large_begin_inbound(p))
		return;
	struct large_counters counters = large_counters_inbound(a, NULL);
	stage_parse(a, p);
	if (p->wait != WAIT_NOTHING)
		p->wait = WAIT_LARGE;
	large_counters_end(&counters, p);
}

static void stage_parse_any(struct agent *a, struct agent_packet *p)
{
	if (__builtin_expect(p->segment_bytes == 0, 1))
		stage_parse(a, p);
	else
		stage_parse_large(a, p);
}

// ---- Stage 2: the flow is on its way, or, when it will be a new one, the place where its reply key must be looked up ----

static HOT_PATH void prefetch_endpoint(struct agent *a, struct agent_packet *p)
{
	inbound_find_endpoint(a, p);
	if (p->endpoint != NULL)
		flow_table_prefetch(&a->flows, p->reply_hash);
}

__attribute__((noinline)) static void stage_prefetch_other(struct agent *a, struct agent_packet *p)
{
	if (p->wait == WAIT_NOTHING)
		return;
	p->candidate = packet_prefetch_entry(a, p, p->wait == WAIT_INBOUND6);
	if (p->candidate == FLOW_NO_CANDIDATE && (p->wait == WAIT_INBOUND || p->wait == WAIT_INBOUND6))
		prefetch_endpoint(a, p);
}

// From the burst path to the others', as stage 1 would have it.
static HOT_PATH void leave_burst_path(struct agent *a, struct agent_packet *p)
{
	const uint8_t *outer = p->frame + ETH_BYTES;
	if (p->wait == WAIT_BURST) {
		burst_parse(p, INBOUND_BURST_L3);
		p->dip = addr_ref_of_ip4(load32(outer + 16));
		p->wait = WAIT_INBOUND;
	} else {
		burst6_parse(p, INBOUND_BURST6_L3);
		p->dip = agent_lookup_handle(a, outer + 24);
		p->wait = WAIT_INBOUND6;
	}
	p->port = addr_ref_is_none(p->dip) ? AGENT_NO_PORT : agent_config_lookup_dip(a->config, p->dip);
	if (__builtin_expect(p->port == AGENT_NO_PORT, 0))
		stage_parse(a, p);
}

static HOT_PATH void stage_prefetch(struct agent *a, struct agent_packet *p)
{
	if (__builtin_expect(p->wait == WAIT_BURST, 1)) {
		p->candidate = flow_table_prefetch_entry(&a->flows, p->hash);
	} else if (p->wait == WAIT_BURST6) {
		p->candidate = flow_table_prefetch_entry6(&a->flows, p->hash);
	} else {
		stage_prefetch_other(a, p);
		return;
	}
	if (__builtin_expect(p->candidate != FLOW_NO_CANDIDATE, 1))
		return;
	leave_burst_path(a, p);
	if (__builtin_expect(p->wait == WAIT_INBOUND || p->wait == WAIT_INBOUND6, 1))
		prefetch_endpoint(a, p);
	else
		stage_prefetch_other(a, p);
}

// ---- Stage 3: the flow is known, or begins ----

// A RST came in, and now a SYN: both may have been forged. The VM knows, and answers a SYN that it does not want with an ACK (RFC 5961
// section 4). Another DIP than the flow's would not know; and no SYN from outside begins a flow of SNAT.
COLD_PATH static bool syn_is_the_vms_to_judge(struct agent *a, const struct agent_packet *p, struct flow_entry *flow)
{
	if (flow_entry_state(flow) != FLOW_RESET_IN || (!addr_ref_equal(flow->dip, p->dip) && !flow_entry_is_snat(flow)))
		return false;
	if (flow_entry_has_fastpath(flow))
		fastpath_leave(a, flow); // of the connection that may be over
	return true;
}

// Of a flow whose packet was sent to another DIP here. One of a VIP that is another VM's by now has ended.
static inline uint16_t port_of_other_dip(const struct agent *a, const struct agent_packet *p,
                                         const struct flow_entry *flow)
{
	const struct agent_whole *w = whole_any(a) ? whole_map_lookup(&a->config->wholes, flow->vip) : NULL;
	if (w != NULL && !addr_ref_equal(w->dip, flow->dip) &&
	    !whole_has_endpoint(w, p->ip.protocol, be16_to(p->ip.dst_port)))
		return AGENT_NO_PORT;
	return agent_config_lookup_dip(a->config, flow->dip);
}

// The flow of an inbound packet, if it is known and goes on; one that is over gives way to a new SYN (TIME_WAIT reuse),
// and one whose VM has left this host to whoever serves the endpoint now. The copy of a flow whose VM moves counts as none.
static HOT_PATH struct flow_entry *known_flow(struct agent *a, struct agent_packet *p, bool is_ip6)
{
	struct flow_entry *flow = packet_flow_as(a, p, FLOW_INBOUND, is_ip6);
	if (flow == NULL)
		return NULL;
	if (!addr_ref_equal(flow->dip, p->dip))
		p->port = port_of_other_dip(a, p, flow);
	bool is_new_connection = tcp_is_syn(p->ip.tcp_flags) && flow_state_is_over(flow_entry_state(flow));
	if (__builtin_expect(!is_new_connection && p->port != AGENT_NO_PORT, 1))
		return flow;
	if (p->port != AGENT_NO_PORT && syn_is_the_vms_to_judge(a, p, flow))
		return flow;
	if (!moved_is_away(a, flow->dip)) {
		agent_flow_remove(a, flow);
		counter_add(&a->counters.flows_replaced, 1);
	}
	p->port = agent_config_lookup_dip(a->config, p->dip);
	return NULL;
}

// The flow was only guessed from the VM's packets (outbound.c), and the client knows nothing of it: its connection is a
// plain one. The RST answers our mistake and must not reach the VM.
static void withdraw_guess(struct agent *a, struct agent_packet *p, struct flow_entry *flow)
{
	struct flow_tuple plain = {
		.remote = flow->remote,
		.vip = flow->dip,
		.dip = flow->dip,
		.remote_port = flow->remote_port,
		.vip_port = flow->dip_port,
		.dip_port = flow->dip_port,
		.protocol = flow_entry_protocol(flow),
		.remote6 = packet_remote6(p->frame, &p->ip, FLOW_INBOUND),
	};
	agent_flow_remove(a, flow);
	struct flow_entry *known = flow_table_insert(&a->flows, &plain, FLOW_UNCONFIRMED_OUT);
	if (known != NULL)
		agent_flow_began(a, known);
	verdict_drop(a, p, DROP_FLOW_NOT_SYN);
}

// A half-open flow, and a packet that acknowledges what its VM has not said: the client's SYN came to two VMs, and its connection
// is with the other one. This VM would answer with a RST that the client believes (RFC 9293 section 3.10.7.4: SEQ = SEG.ACK), so
// it is sent on as a packet that is not known here. False: it has its verdict; the flow stays as it is. True: nobody else knows
// it either, so it is the VM's to decide.
COLD_PATH static bool is_for_half_open(struct agent *a, struct agent_packet *p, const struct flow_entry *flow)
{
	const struct tcp_header *tcp = (const struct tcp_header *)(p->frame + p->ip.l4_off);
	if ((p->ip.tcp_flags & TCP_ACK) == 0 || flow_entry_is_answer(flow, be32_to(tcp->ack)))
		return true;
	counter_add(&a->counters.handshakes_split, 1);
	if (!inbound_belongs_here(a, p))
		return false;
	p->port = agent_config_lookup_dip(a->config, flow->dip);
	return true;
}

static inline void note_detour(struct agent *a, const struct agent_packet *p, const struct flow_entry *flow)
{
	if (__builtin_expect(chain_is_detour(chained_mark(p)), 0))
		chained_found(a, p, flow);
}

COLD_PATH void inbound_on_undelivered(struct agent *a, const struct agent_packet *p)
{
	if (p->reason != DROP_VM_NOT_READY || !a->port_was_open[p->port]) // its VM may well be there
		return;
	struct flow_key key = packet_key(p->frame, &p->ip, FLOW_INBOUND);
	struct flow_entry *flow = flow_table_lookup(&a->flows, &key, flow_table_hash(&a->flows, &key));
	if (flow != NULL)
		unanswered_on_refused(a, flow);
}

// A packet that may begin, confirm or end its connection.
__attribute__((noinline)) static void deliver_turning(struct agent *a, struct agent_packet *p, struct flow_entry *flow)
{
	if (unanswered_is_doubtful(flow) && !unanswered_stays(a, flow)) {
		p->port = agent_config_lookup_dip(a->config, p->dip);
		inbound_deliver_unknown(a, p);
		return;
	}
	if (flow_entry_is_half_open(flow) ? !is_for_half_open(a, p, flow)
	                                  : chained_has_ended(a, flow) && !chained_keeps_ended(a, p, flow))
		return;
	if ((p->ip.tcp_flags & TCP_RST) != 0 && flow_entry_is_guess(flow)) {
		withdraw_guess(a, p, flow);
		return;
	}
	agent_flow_touch(a, flow, FLOW_INBOUND, p->ip.tcp_flags);
	note_detour(a, p, flow);
	rewrite_inbound_as(&a->flows, p->frame, &p->ip, flow, flow_entry_any_deltas(&a->flows, flow), p->ip.is_ip6);
	inbound_deliver_any(a, p, flow->dip);
}

// Of a flow that uses Fastpath, or may: it may be a message, or have come through a mux.
COLD_PATH static void deliver_fastpath_other(struct agent *a, struct agent_packet *p, struct flow_entry *flow)
{
	struct fastpath_flow *d = fastpath_flow_of(a, flow);
	be16 mark = chained_mark(p);
	if (packet_may_be_message(a, p)) {
		if (fastpath_take_message(a, p))
			inbound_deliver_again(a, p);
		return;
	}
	if (mark == be16_from(FASTPATH_MARK) && d->state == FASTPATH_DIRECT)
		fastpath_hear(a, d, p->ip.l3_bytes);
	else
		fastpath_hear_other(a, flow, mark);
	deliver_turning(a, p, flow);
}

static HOT_PATH void deliver_fastpath(struct agent *a, struct agent_packet *p, struct flow_entry *flow, bool is_ip6)
{
	struct fastpath_flow *d = fastpath_flow_of(a, flow);
	if (!is_ip6)
		(void)fastpath_unpack(a, flow);
	bool is_steady = flow_state_is_steady(flow->state & FLOW_STATE_MASK, FLOW_INBOUND, p->ip.tcp_flags);
	bool is_direct = chained_mark(p) == be16_from(FASTPATH_MARK) && d->state == FASTPATH_DIRECT;
	if (__builtin_expect(!is_steady || !is_direct || p->ip.src_port == FASTPATH_PORT, 0)) {
		deliver_fastpath_other(a, p, flow);
		return;
	}
	fastpath_hear(a, d, p->ip.l3_bytes);
	flow_entry_see(&a->flows, flow);
	rewrite_inbound_as(&a->flows, p->frame, &p->ip, flow, flow_entry_deltas(flow), is_ip6);
	if (!is_ip6)
		fastpath_pack(a, flow);
	inbound_deliver(a, p, is_ip6);
}

__attribute__((noinline)) static void deliver_fastpath4(struct agent *a, struct agent_packet *p,
                                                        struct flow_entry *flow)
{
	deliver_fastpath(a, p, flow, false);
}

__attribute__((noinline)) static void deliver_fastpath6(struct agent *a, struct agent_packet *p,
                                                        struct flow_entry *flow)
{
	deliver_fastpath(a, p, flow, true);
}

// A known flow goes to its own DIP, whatever the endpoint's DIPs are by now and whichever of this host's DIPs the mux
// chose.
static HOT_PATH void deliver_inbound(struct agent *a, struct agent_packet *p, bool is_ip6)
{
	struct flow_entry *flow = known_flow(a, p, is_ip6);
	if (__builtin_expect(flow == NULL, 0)) {
		inbound_deliver_unknown(a, p);
		return;
	}
	if (__builtin_expect(!flow_entry_is_steady(flow, FLOW_INBOUND, p->ip.tcp_flags), 0)) {
		if (flow_entry_has_fastpath(flow))
			is_ip6 ? deliver_fastpath6(a, p, flow) : deliver_fastpath4(a, p, flow);
		else
			deliver_turning(a, p, flow);
		return;
	}
	agent_flow_see(a, flow);
	note_detour(a, p, flow);
	rewrite_inbound_as(&a->flows, p->frame, &p->ip, flow, flow_entry_deltas(flow), is_ip6);
	inbound_deliver(a, p, is_ip6);
}

// Not in the way of the other one.
__attribute__((noinline)) static void deliver_inbound6(struct agent *a, struct agent_packet *p)
{
	deliver_inbound(a, p, true);
}

// A plain connection to an endpoint's port: a flow that is not rewritten. It is delivered unless the walls refuse it; if the table is full,
// or if the client has a connection through the VIP with the same ports, it is just not remembered.
static void deliver_plain(struct agent *a, struct agent_packet *p)
{
	struct flow_entry *flow = packet_flow(a, p, FLOW_INBOUND);
	if ((flow == NULL || !walled_is_settled(&p->ip, flow)) &&
	    walled_is_concerned(a, p->port, p->frame, &p->ip, FLOW_INBOUND)) {
		if (!walled_passes_plain(a, p, p->port, FLOW_INBOUND))
			return;
		if (!is_mistakable(a, p, &p->ip)) {
			give_plain(a, p);
			return;
		}
		flow = packet_flow(a, p, FLOW_INBOUND);
	}
	bool is_over = flow != NULL && tcp_is_syn(p->ip.tcp_flags) && flow_state_is_over(flow_entry_state(flow));
	if (is_over)
		agent_flow_remove(a, flow);
	if (flow != NULL && !is_over) {
		agent_flow_touch(a, flow, FLOW_INBOUND, p->ip.tcp_flags);
	} else if ((p->ip.tcp_flags & TCP_RST) == 0) {
		struct flow_key reply = inbound_reply_key(p, p->ip.dst_port);
		enum drop_reason ignored = DROP_NONE;
		(void)inbound_open_flow(a, p, p->ip.dst_port, flow_table_hash(&a->flows, &reply), &ignored);
	}
	give_plain(a, p);
}

static void rewrite_error(const struct agent *a, struct agent_packet *p, const struct icmp_error *error,
                          const struct flow_entry *flow)
{
	if (p->ip.is_ip6)
		icmp6_rewrite_error_dst(p->frame, &p->ip, error, flow_table_addrs(&a->flows, flow)->dip, flow->dip_port);
	else
		icmp_rewrite_error_dst(p->frame, &p->ip, error, addr_ref_ip4(flow->dip), flow->dip_port);
	if (flow_entry_has_shown_port(flow))
		icmp_rewrite_error_dst_far_port(p->frame, &p->ip, error, flow->shown_port);
}

// From the source of the error, which may be any router, to the VM that sent the packet inside.
COLD_PATH static void deliver_error(struct agent *a, struct agent_packet *p)
{
	struct icmp_error error;
	if (p->ip.is_ip6 ? ip6_is_martian(parsed_src6(p->frame, &p->ip)) : ip4_is_martian(addr_ref_ip4(p->ip.src))) {
		verdict_drop(a, p, DROP_BAD_SOURCE);
		return;
	}
	if (!error_read(a, p->frame, &p->ip, FLOW_INBOUND, &error)) {
		verdict_drop(a, p, DROP_ICMP_UNKNOWN);
		return;
	}
	struct flow_key key = error_key(p->frame, &error, FLOW_INBOUND);
	struct flow_entry *flow = flow_table_lookup(&a->flows, &key, p->hash);
	uint16_t port = flow == NULL ? AGENT_NO_PORT : agent_config_lookup_dip(a->config, flow->dip);
	if (port == AGENT_NO_PORT) {
		if (!whole_any(a) || !whole_deliver(a, p))
			chained_error(a, p, &error);
		return;
	}
	rewrite_error(a, p, &error, flow);
	verdict_to_vm(a, p, port);
	if (p->verdict == AGENT_TO_VM)
		counter_add(&a->counters.icmp_errors, 1);
}

void inbound_follow(struct agent *a, struct agent_packet *p, const struct fragment_decision *decision)
{
	counter_add(&a->counters.fragments, 1);
	if (decision->way == FRAGMENT_SENT_ON) {
		chained_follow(a, p, decision->addr, (uint16_t)decision->id);
		return;
	}
	p->port = agent_config_lookup_dip(a->config, decision->addr);
	if (p->port == AGENT_NO_PORT) {
		if (!whole_any(a) || !whole_follow(a, p))
			verdict_drop(a, p, DROP_NOT_FOR_US);
		return;
	}
	if (packet_is_plain(p)) {
		give_plain(a, p);
		return;
	}
	if (p->ip.is_ip6)
		nat6_rewrite_fragment_dst(p->frame, &p->ip, agent_addr6(a, decision->addr));
	else
		nat_rewrite_fragment_dst(p->frame, &p->ip, addr_ref_ip4(decision->addr));
	inbound_deliver(a, p, p->ip.is_ip6);
}

static void deliver_one(struct agent *a, struct agent_packet *p);

// The first fragment goes the way of a whole packet, the others after it.
COLD_PATH static void deliver_fragment(struct agent *a, struct agent_packet *p)
{
	bool goes_on;
	struct fragment_decision decision;
	struct fragment_datagram *d = fragmented_take(a, p, FLOW_INBOUND, &goes_on, &decision);
	if (goes_on)
		inbound_follow(a, p, &decision);
	if (d == NULL)
		return;
	if (packet_is_plain(p))
		packet_wait(a, p, &p->ip, WAIT_PLAIN);
	else
		packet_wait_flow(a, p, &p->ip, FLOW_INBOUND);
	p->candidate = 0; // as good as any: the flow is looked up, and so is the endpoint
	deliver_one(a, p);
	fragmented_decide_inbound(a, p, d);
}

static void deliver_large(struct agent *a, struct agent_packet *p)
{
	const struct flow_entry *flow = NULL;
	if (packet_is_plain(p) && !is_mistakable(a, p, &p->ip)) // it has waited for the walls only
		p->wait = WAIT_PLAIN;
	else if (whole_any(a) && whole_passes_large(a, p))
		p->wait = p->ip.is_ip6 ? WAIT_INBOUND6 : WAIT_INBOUND;
	else if ((flow = large_passes_inbound(a, p)) == NULL)
		return;
	struct large_counters counters = large_counters_inbound(a, flow);
	deliver_one(a, p);
	large_counters_end(&counters, p);
}

APART static void deliver_one(struct agent *a, struct agent_packet *p)
{
	if (p->wait == WAIT_INBOUND)
		deliver_inbound(a, p, false);
	else if (p->wait == WAIT_INBOUND6)
		deliver_inbound6(a, p);
	else if (p->wait == WAIT_PLAIN)
		deliver_plain(a, p);
	else if (p->wait == WAIT_ERROR)
		deliver_error(a, p);
	else if (p->wait == WAIT_FRAGMENT)
		deliver_fragment(a, p);
	else if (p->wait == WAIT_LARGE)
		deliver_large(a, p);
}

void inbound_deliver_again(struct agent *a, struct agent_packet *p)
{
	packet_wait_flow(a, p, &p->ip, FLOW_INBOUND);
	p->candidate = 0; // as good as any: the flow is looked up
	deliver_one(a, p);
}

// ---- The burst ----

__attribute__((noinline)) static void deliver_scalar(struct agent *a, struct agent_packet *p)
{
	if (p->wait == WAIT_BURST || p->wait == WAIT_BURST6)
		leave_burst_path(a, p); // stage 2 expected a flow: that is looked up, and so is the endpoint
	deliver_one(a, p);
}

static HOT_PATH void stage_deliver(struct agent *a, struct agent_packet *packets, uint32_t n)
{
	struct burst_sums sums = { 0 };
	for (uint32_t i = 0; i < n; i++) {
		struct agent_packet *p = &packets[i];
		if (__builtin_expect(p->wait == WAIT_BURST, 1) && inbound_burst_deliver(a, p, &sums))
			continue;
		if (p->wait == WAIT_BURST6 && inbound_burst6_deliver(a, p, &sums))
			continue;
		deliver_scalar(a, p);
	}
	counter_add(&a->counters.inbound_packets, sums.packets);
	counter_add(&a->counters.inbound_bytes, sums.bytes);
}

APART static void stage_prefetch_all(struct agent *a, struct agent_packet *packets, uint32_t n)
{
	for (uint32_t i = 0; i < n; i++)
		stage_prefetch(a, &packets[i]);
	burst_prefetch_fastpath(a, packets, n);
}

static inline bool is_ip6_to_us(const struct agent *a, const struct agent_packet *p)
{
	return p->len - ETH_BYTES <= UINT16_MAX && frame_ether_type(p->frame) == be16_from(ETHER_IP6) &&
	       mac_equal((const struct mac *)p->frame, &a->settings.uplink_mac);
}

static HOT_PATH void take_burst_as(struct agent *a, struct agent_packet *packets, uint32_t n, bool has_wholes)
{
	const struct inbound_burst burst = inbound_burst_of(a);
	struct whole_burst wholes = { 0 };
	for (uint32_t i = 0; i < n; i++) {
		struct agent_packet *p = &packets[i];
		const uint32_t total = inbound_burst_read(a, &burst, p);
		if (__builtin_expect(total != 0, 1)) {
			if (!has_wholes || !whole_burst_deliver(a, &wholes, p, total))
				burst_wait(a, p, p->frame + INBOUND_BURST_L3, FLOW_INBOUND);
			continue;
		}
		if (is_ip6_to_us(a, p) && inbound_burst6_enter(a, p, burst.beyond6_max))
			continue;
		stage_parse_any(a, p);
	}
	if (has_wholes) {
		counter_add(&a->counters.inbound_packets, wholes.n_packets);
		counter_add(&a->counters.inbound_bytes, wholes.n_bytes);
		counter_add(&a->counters.whole_inbound_packets, wholes.n_packets);
		if (wholes.n_packets == n)
			return;
	}
	stage_prefetch_all(a, packets, n);
	stage_deliver(a, packets, n);
}

// A copy of its own, so that hosts without whole VIPs pay nothing for them.
APART static void take_burst_with_wholes(struct agent *a, struct agent_packet *packets, uint32_t n)
{
	take_burst_as(a, packets, n, true);
}

void agent_inbound(struct agent *a, struct agent_packet *packets, uint32_t n)
{
	if (a->config == NULL)
		agent_inbound_scalar(a, packets, n);
	else if (whole_any(a))
		take_burst_with_wholes(a, packets, n);
	else
		take_burst_as(a, packets, n, false);
}

void agent_inbound_scalar(struct agent *a, struct agent_packet *packets, uint32_t n)
{
	for (uint32_t i = 0; i < n; i++)
		stage_parse_any(a, &packets[i]);
	stage_prefetch_all(a, packets, n);
	for (uint32_t i = 0; i < n; i++)
		deliver_one(a, &packets[i]);
}
