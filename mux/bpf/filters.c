// The mux's filters (docs/internals/shared-uplinks.md). Upgrades find programs and maps by name.
#include "common/bpf/lib/own_traffic.h"
#include "mux/bpf/link_neighbors.h"
#include "mux/bpf/overlaps.h"
#include "mux/bpf/encap.h"

__noinline int is_mux_address(__u64 start, __u64 end)
{
	const struct shared_addr addr = addr_of_words((const uint64_t[]){ start, end });
	if (is_own(&addr))
		return false;
	return has(&vips, &addr) || has(&addresses, &addr);
}

static __always_inline bool mux_takes(const struct shared_addr *addr)
{
	__u64 words[2];
	__builtin_memcpy(words, addr, sizeof words);
	return is_mux_address(words[0], words[1]);
}

// The machine's own packets for these prefixes take its routes, since a member may still have a route of its own.
struct prefix_map relayed SEC(".maps"); // networks.prefixes, while the mux relays their packets to members

__noinline int is_relayed_address(__u64 start, __u64 end)
{
	const struct shared_addr addr = addr_of_words((const uint64_t[]){ start, end });
	return has(&relayed, &addr);
}

static __always_inline bool mux_relays(const struct __sk_buff *skb, const struct shared_addr *addr)
{
	__u64 words[2];
	__builtin_memcpy(words, addr, sizeof words);
	return skb->pkt_type == PACKET_HOST && is_relayed_address(words[0], words[1]);
}

// Only the agent knows all members that run on this machine. So its filter chooses first, and sends the rest to the
// mux.
__noinline int relay_unless_local(struct __sk_buff *skb)
{
	const struct shared_summary *s = find_summary();
	if (s == nullptr || !s->precedes_agent)
		return to_program(skb);
	skb->tc_index = MAY_RELAY;
	skb->cb[0] = settings.port_peer;
	return NOT_OURS;
}

// ---- The machine's interface ----

// Neighbors' answers to the machine show the mux that it is connected (mux/core/segment/contact.h).
static __always_inline bool is_arp_answer_to_machine(struct __sk_buff *skb)
{
	struct shared_addr target;
	__be16 operation;
	if (!load_arp_addr(skb, ARP_FIELD(target_ip), &target) || !is_own(&target) || is_from_here(skb))
		return false;
	return LOAD(skb, ARP_FIELD(operation), &operation) && operation == bpf_htons(ARP_REPLY);
}

__noinline int receive_non_ip(struct __sk_buff *skb)
{
	if (settings.is_dedicated)
		return NOT_OURS;
	const int verdict = arp_ingress(skb, mux_takes);
	if (verdict == NOT_OURS && is_arp_answer_to_machine(skb) && !concerns_program(skb, mux_takes))
		copy_to_program(skb);
	return verdict;
}

static __noinline int share_nd(struct __sk_buff *skb, const struct packet *p)
{
	if (!is_advertisement(p) || !is_own(&p->dst) || is_from_here(skb))
		return copy_nd(skb, p, mux_takes);
	copy_to_program(skb); // an answer to the machine
	return NOT_OURS;
}

static __always_inline int pass_to_machine(struct __sk_buff *skb, const struct packet *p)
{
	return is_nd(p) && !settings.is_dedicated ? share_nd(skb, p) : NOT_OURS;
}

// Returns true if only the mux gets this packet to a VIP whose address the machine has, too.
static __always_inline bool is_for_mux_alone(struct __sk_buff *skb, const struct packet *p)
{
	if (!mux_takes(&p->dst))
		return false;
	const enum receiver receiver = overlaps_find_receiver(skb, p);
	if (receiver == BOTH)
		copy_to_program(skb);
	return receiver == PROGRAM;
}

// The mux gets the packets for its addresses, unless its cache carries them.
static __always_inline int steer_packet(struct __sk_buff *skb, struct encap_context *ctx)
{
	struct packet *p = &ctx->packet;
	if (skb->pkt_type != PACKET_HOST || !encap_context_init(ctx)) {
		if (mux_takes(&p->dst))
			return to_program(skb);
		return mux_relays(skb, &p->dst) ? relay_unless_local(skb) : pass_to_machine(skb, p);
	}
	const enum encap_result result = encap_by_cache(TC_FRAME(skb), ctx);
	if (result == PUNTED && !mux_takes(&p->dst))
		return mux_relays(skb, &p->dst) ? relay_unless_local(skb) : NOT_OURS;
	note_seen_by_tc(&ctx->flow, ctx->n_packets);
	if (result == DROPPED)
		return TC_ACT_SHOT;
	if (result == PUNTED) {
		if (has_ports(p) && p->fragment != LATER_FRAGMENT)
			stamp_punt_seq(skb, ctx->flow.hash, p->fragment == WHOLE ? ctx->reason : PUNT_FRAGMENT, PUNT_SEQ_FROM_WIRE);
		return to_program(skb);
	}
	if (result == FOR_OWN_AGENT) {
		skb->tc_index = 0;
		return NOT_OURS;
	}
	skb->tc_index = SENT;
	if (result == ADDRESSED)
		return (int)bpf_redirect(settings.uplink, 0);
	if (is_own(&ctx->tunnel.dst.to)) { // the agent's filter runs next
		come_from_next_hop(skb);
		return NOT_OURS;
	}
	p->src = ctx->tunnel.from;
	p->dst = ctx->tunnel.dst.to;
	return routes_send(skb, p);
}

// Returns the verdict on a packet to the machine's own address.
static __always_inline int receive_at_own_address(struct __sk_buff *skb, const struct packet *p)
{
	if (ip_protocol_is_tunnel(p->protocol) && read_ttl(TC_FRAME(skb), ETH_BYTES, p->is_ip6) == MAC_PROBE_TTL)
		return receive_echo_or_confirmation(skb, p->addrs[0], p->addrs[1]);
	return is_control_message(skb, p) ? to_program(skb) : pass_to_machine(skb, p);
}

// Returns true if the machine surely gets this frame, because it is TCP or UDP to a port that no mux uses.
static __always_inline bool is_plainly_for_machine(struct __sk_buff *skb)
{
	const int port = read_own_port(skb, false);
	if (port == NO_PORT || is_filled(SHARED_NETWORKS))
		return false;
	return port != bpf_htons(PIN_PORT) && port != bpf_htons(PATH_PORT) && port != bpf_htons(HELLO_PORT);
}

static __always_inline int receive_frame(struct __sk_buff *skb)
{
	struct encap_context ctx;
	struct packet *p = &ctx.packet;
	forget_sending(skb);
	if (is_delivered(skb)) {
		skb->cb[0] = HANDED_OVER; // without this, an agent of 0.7.0 leaves the packet marked as DELIVERED
		return NOT_OURS;
	}
	if (is_plainly_for_machine(skb) || is_for_others(skb))
		return NOT_OURS;
	const int verdict = receive_from_mux(skb);
	if (verdict != UNBALANCED)
		return verdict;
	if (!parse_frame(skb, p))
		return receive_non_ip(skb);
	if (border_refuses_packet(skb, p))
		return TC_ACT_SHOT;
	if (is_own(&p->dst))
		return receive_at_own_address(skb, p);
	if (is_overlap(&p->dst) && !is_for_mux_alone(skb, p))
		return pass_to_machine(skb, p);
	return steer_packet(skb, &ctx);
}

// On a dedicated uplink, the mux also gets the frames that a shared one leaves to the machine.
SEC("tc")
int ananta_ingress(struct __sk_buff *skb)
{
	note_activity(INGRESS);
	const int verdict = receive_frame(skb);
	if (!settings.is_dedicated || verdict != NOT_OURS)
		return verdict;
	return is_for_others(skb) ? TC_ACT_SHOT : to_program(skb);
}

// Returns false if only tc can decide, since XDP knows nothing of VLANs, a bond's members or the machine's sockets.
static __always_inline bool parse_for_xdp(struct frame f, struct packet *p)
{
	struct ethernet_header spare;
	const struct ethernet_header *e = HEADER(f, 0, &spare);
	if (e == nullptr || !mac_equal(e->macs.dst, settings.mac))
		return false;
	if (e->type != bpf_htons(ETH_P_IP) && e->type != bpf_htons(ETH_P_IPV6))
		return false;
	if (find_sending_mux(f) != nullptr) // that mux may have balanced the packet already
		return false;
	if (!parse_packet(f, ETH_BYTES, e->type == bpf_htons(ETH_P_IPV6), p) && !parse_fragment6(f, p))
		return false;
	return !is_own(&p->dst) && !is_overlap(&p->dst) && !is_impostor(&e->macs, &p->src);
}

// It notes activity only for its own packets, so that the mux still sees when another filter takes those of tc.
SEC("xdp")
int ananta_xdp(struct xdp_md *xdp)
{
	struct encap_context ctx;
	if (!parse_for_xdp(XDP_FRAME(xdp), &ctx.packet))
		return XDP_PASS;
	if (!encap_context_init(&ctx))
		return XDP_PASS;
	const enum encap_result result = encap_by_cache(XDP_FRAME(xdp), &ctx);
	if (result == PUNTED) {
		if (mux_takes(&ctx.packet.dst))
			note_passed_to_tc(&ctx.flow);
		return XDP_PASS;
	}
	note_activity(INGRESS);
	if (result == DROPPED)
		return XDP_DROP;
	note_activity(EGRESS);
	__u64 *n_sent = find_xdp_count();
	if (n_sent != nullptr)
		++*n_sent;
	return XDP_TX;
}

SEC("tc")
int ananta_egress(struct __sk_buff *skb)
{
	struct ethernet spare;
	note_activity(EGRESS);
	if (settings.is_dedicated)
		return NOT_OURS;
	if (is_delivered(skb)) // the machine forwards it
		skb->tc_index = 0;
	const struct ethernet *e = HEADER(TC_FRAME(skb), 0, &spare);
	if (is_tagged(skb) || e == nullptr)
		return NOT_OURS;
	if (skb->ingress_ifindex != 0 && awaits_hop())
		learn_next_hop(skb);
	if (is_data_to_wire(skb, e))
		return NOT_OURS;
	struct packet p = {};
	if (!parse_frame(skb, &p))
		return arp_egress(skb, mux_takes);
	if (is_nd(&p))
		return share_nd(skb, &p);
	if (is_looped(e, &p, mux_takes))
		return to_machine(skb);
	return NOT_OURS;
}

// ---- Further interfaces on which pools are announced ----

struct {
	__uint(type, BPF_MAP_TYPE_ARRAY);
	__uint(max_entries, 1);
	__type(key, __u32);
	__type(value, __u64); // packets
} wrong_link SEC(".maps");

// The machine would serve or forward the packet, and so open the VIPs of one network to another.
static __always_inline int refuse_on_link(const struct shared_placement *placement, const struct packet *p)
{
	if (placement->is_routed || is_overlap(&p->dst))
		return NOT_OURS;
	__u64 *n_dropped = bpf_map_lookup_elem(&wrong_link, &(__u32){ 0 });
	if (n_dropped != nullptr)
		ATOMIC_ADD(n_dropped, 1);
	return TC_ACT_SHOT;
}

// A VIP's packet arrives again on the uplink, and takes the usual path from there.
SEC("tc")
int ananta_other_in(struct __sk_buff *skb)
{
	struct packet p = {};
	const struct shared_link *link = find_link(skb->ifindex);
	forget_sending(skb);
	if (link == nullptr || is_delivered(skb) || is_for_others(skb))
		return NOT_OURS;
	if (!parse_frame(skb, &p)) {
		copy_link_arp(skb, link);
		return NOT_OURS;
	}
	if (is_nd(&p))
		copy_link_nd(skb, link, &p);
	const struct shared_placement *placement = find_placement(&p.dst);
	if (placement == nullptr || is_own(&p.dst))
		return NOT_OURS;
	if ((placement->links & link->bit) == 0)
		return refuse_on_link(placement, &p);
	if (is_overlap(&p.dst) && !is_for_mux_alone(skb, &p))
		return NOT_OURS;
	if (is_nd(&p)) // the mux has its copy
		return TC_ACT_SHOT;
	if (border_refuses_packet(skb, &p))
		return TC_ACT_SHOT;
	return to_machine(skb); // the mux would send its own answers to the sender's MAC address on the uplink
}

SEC("tc")
int ananta_other_out(struct __sk_buff *skb)
{
	struct ethernet e;
	struct packet p = {};
	const struct shared_link *link = find_link(skb->ifindex);
	if (link == nullptr || is_tagged(skb) || !LOAD(skb, 0, &e))
		return NOT_OURS;
	const bool is_to_self = mac_equal(e.dst, link->mac); // see is_looped
	if (is_sent(skb) && !is_to_self)
		return NOT_OURS;
	if (!parse_frame(skb, &p)) {
		if (!hide_pool_vips(skb))
			return TC_ACT_SHOT;
		copy_link_arp(skb, link);
	} else if (is_nd(&p)) {
		copy_link_nd(skb, link, &p);
	} else if (is_to_self && is_announced_on(link, &p.dst)) {
		return to_machine(skb);
	}
	return NOT_OURS;
}

// ---- The mux's uplink ----

// The worker has addressed its frames, except for the answers to packets whose source MAC a punt sequence number has
// replaced. Those leave by a gateway.
static __always_inline int send_on_dedicated(struct __sk_buff *skb, const struct packet *p)
{
	struct ethernet e;
	const struct ethernet routed = from_next_hop();
	if (LOAD(skb, 0, &e) && mac_equal(e.dst, routed.src)) {
		const __u64 gateway = find_gateway(p->is_ip6, bpf_ntohl(p->dst.words[3]));
		if (gateway == 0)
			return TC_ACT_SHOT;
		bpf_skb_store_bytes(skb, 0, &gateway, MAC_BYTES, 0);
	}
	return (int)bpf_redirect(settings.uplink, 0);
}

// The filter of an agent on this machine may take the mux's packets, except those that it would mistake for the
// machine's own.
SEC("tc")
int ananta_send(struct __sk_buff *skb)
{
	struct packet p = {};
	const bool is_ip = parse_frame(skb, &p);
	if (settings.is_dedicated)
		return send_on_dedicated(skb, &p);
	if (has_link_tag(skb))
		return send_on_link(skb, !is_ip || is_advertisement(&p));
	const bool is_final = !is_ip || is_source(&p.src);
	return send_for_program(skb, &p, is_ip, is_final);
}
