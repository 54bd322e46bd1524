// A mux's filter sends the plain packets of a port to their DIPs, by that port's entry in the flow cache. tc and XDP
// run the same function. Its larger steps are subprograms, since BPF has few registers and little stack.
#pragma once

#include "common/bpf/lib/clients.h"
#include "common/bpf/lib/punt_seq.h"
#include "mux/bpf/budget.h"
#include "mux/bpf/counts.h"
#include "mux/bpf/gateways.h"
#include "mux/bpf/mac_paths.h"
#include "mux/bpf/restarts.h"
#include "mux/bpf/samples.h"
#include "mux/bpf/strays.h"
#include "mux/bpf/xdp_checksum.h"
#include "mux/bpf/xdp_order.h"

enum encap_result {
	PUNTED, // not counted: XDP passes it to tc, and tc to the worker
	DROPPED,
	ENCAPSULATED, // the kernel must find its next hop
	ADDRESSED, // ready for the wire, with or without a tunnel
	FOR_OWN_AGENT, // without a tunnel, for the next filter
	STRAY, // only between the steps: the port map of its address entry decides
};

// The state of one packet while the cache handles it.
struct encap_context {
	struct packet packet;
	struct flow_info flow;
	struct tunnel tunnel;
	__u64 now_ns;
	__u32 place; // the place of its entry
	struct budget budget; // that entry's limits and counters, once its access list has allowed the packet
	__u32 segment_bytes;
	__u32 n_packets;
	enum packet_kind kind;
	enum punt_reason reason; // why the result is PUNTED, under tc
	__u32 needs_tunnel; // even to a server on this segment
};

static __always_inline enum encap_result punt(struct encap_context *ctx, enum punt_reason reason)
{
	ctx->reason = reason;
	return PUNTED;
}

// ---- Deciding, without the frame ----

// Counts and samples a packet that the entry's access list denies. Returns DROPPED.
static __always_inline enum encap_result deny(const struct cache_entry *e, const struct encap_context *ctx)
{
	count_denied(e, ctx->n_packets, bytes_of(&ctx->flow, ctx->n_packets));
	sample_packet(&ctx->flow.key, ctx->n_packets);
	return DROPPED;
}

// Finds a packet's tunnel destination by its entry. Returns the reason to punt the packet, or PUNT_NONE.
static __always_inline enum punt_reason find_tunnel_dst(const struct cache_entry *e, const struct packet *p,
                                                        const struct flow_info *info, struct tunnel_dst *ret_dst)
{
	if (e->table == 0) { // the port has only one DIP
		set_destination(ret_dst, e->addr);
		return PUNT_NONE;
	}
	if (e->bucket_shift == CACHE_BY_LEASE)
		return choose_lessee(e->table, info, p->is_ip6, ret_dst);
	if (e->earlier_table != 0 && stays_with_server(e->earlier_table, e->awaited, info, p->is_ip6)) {
		set_destination(ret_dst, e->addr);
		ret_dst->mark = mark_of_table(e->table); // a live agent must look for the connection at the stand-ins
		return PUNT_NONE;
	}
	prefetch(find_counters(e->counters, 0));
	return choose_dip(e->table, e->bucket_shift, info, p->is_ip6, ret_dst);
}

// Returns 0 only if the packet continues a TCP connection of an endpoint, whose owner is beyond doubt. Any other packet
// may open a flow, which only a tunnel may do, or has a mark for its agent. Branches would cost Linux 5.10 too much.
static __always_inline __u32 needs_tunnel(const struct encap_context *ctx)
{
	const struct tunnel_dst *dst = &ctx->tunnel.dst;
	const __u32 may_open = (ctx->kind ^ KIND_FLOW) | (ctx->packet.protocol ^ IPPROTO_TCP) | (ctx->flow.flags & TCP_SYN);
	return may_open | dst->mark | dst->had_others | (dst->is_of_endpoint ^ 1) | settings.is_dedicated;
}

// Chooses the tunnel's destination for a packet that the entry's access list allows.
// Returns the reason to punt the packet, or PUNT_NONE.
static __always_inline enum punt_reason choose_tunnel(const struct cache_entry *e, struct encap_context *ctx)
{
	const struct packet *p = &ctx->packet;
	const struct flow_info *info = &ctx->flow;
	if ((info->flags & TCP_SYN) != 0 && !e->may_open)
		return PUNT_NEW_FLOW;
	if (!is_within_mtu(info, ctx->segment_bytes, e->mtu))
		return PUNT_TOO_BIG;
	if (ctx->segment_bytes != 0 && p->protocol == IPPROTO_UDP)
		return PUNT_LARGE_FRAME;
	if (must_wait(info))
		return PUNT_ORDER;
	const enum punt_reason reason = find_tunnel_dst(e, p, info, &ctx->tunnel.dst);
	if (reason != PUNT_NONE)
		return reason;
	if (ctx->segment_bytes != 0 && !can_mark_large_frame(p, ctx->tunnel.dst.mark))
		return PUNT_LARGE_FRAME;
	if (!settings.is_dedicated)
		return PUNT_NONE;
	ctx->tunnel.gateway = find_gateway_of_flow(&info->key, p->is_ip6, e->bucket_shift == CACHE_TO_VM);
	return ctx->tunnel.gateway != 0 ? PUNT_NONE : PUNT_NO_GATEWAY;
}

// Returns the place of the port entry for a flow's destination, or NO_PLACE.
SUBPROGRAM int find_port_place(const struct cache_key *of_flow)
{
	const struct cache_head *head = find_head();
	if (of_flow == nullptr || head == nullptr)
		return NO_PLACE;
	const struct cache_key key = cache_port_key(of_flow);
	return find_place(&key, cache_hash(&key, head->seed));
}

// Returns the place of the mux's entry with these parts of its key, or NO_PLACE. It takes no pointer, so that
// Linux 5.10 checks it only once.
__noinline int find_wide_place(__u64 dst_start, __u64 dst_end, __u32 ports, __u32 protocol)
{
	const struct cache_head *head = find_head();
	const struct cache_key key = {
		.dst = { dst_start, dst_end }, .ports = ports, .protocol = protocol, .action = CACHE_WRAP
	};
	if (head == nullptr)
		return NO_PLACE;
	return find_place(&key, cache_hash(&key, head->seed));
}

// Returns the place of the range entry that carries a flow, or NO_PLACE.
__noinline int find_range_place(__u64 dst_start, __u64 dst_end, __u32 ports, __u32 protocol)
{
	const struct cache_key k = { .ports = ports };
	const int place = find_wide_place(dst_start, dst_end, cache_range_key(&k).ports, protocol);
	const struct cache_entry *e = entry_at(place);
	if (e != nullptr && e->bucket_shift == CACHE_BY_LEASE && ref_of_dip(e->table, lease_index_of(&k)) == 0)
		return NO_PLACE;
	return place;
}

// Returns the place of the entry for a packet's port, or else for its range, or else for its address, or NO_PLACE.
static __always_inline int find_entry_place(const struct encap_context *ctx)
{
	const struct cache_key *k = &ctx->flow.key;
	if (ctx->kind == KIND_FLOW) {
		int place = find_port_place(k);
		if (place == NO_PLACE)
			place = find_range_place(k->dst[0], k->dst[1], k->ports, k->protocol);
		if (place != NO_PLACE)
			return place;
	}
	return find_wide_place(k->dst[0], k->dst[1], CACHE_ADDRESS_MARK, k->protocol);
}

// Looks up a packet's entry, checks its client and chooses its tunnel, without changing the frame.
// Returns ENCAPSULATED if the packet has its entry and its tunnel, and otherwise PUNTED, DROPPED or STRAY.
SUBPROGRAM enum encap_result decide_encap(struct encap_context *ctx)
{
	if (ctx == nullptr)
		return PUNTED;
	ctx->place = find_entry_place(ctx);
	const struct cache_entry *e = entry_at(ctx->place);
	if (e == nullptr || is_cache_expired_at(ctx->now_ns))
		return punt(ctx, PUNT_NO_ENTRY);
	if (is_on_punt_list(&ctx->packet))
		return punt(ctx, PUNT_CLIENT);
	if (e->key.ports == CACHE_ADDRESS_MARK) {
		if (e->bucket_shift == CACHE_BY_PORT_MAP) {
			ctx->budget = (struct budget){ e->limits, e->counters };
			return STRAY;
		}
		if (ctx->kind == KIND_FLOW) // its port needs an entry of its own
			return punt(ctx, PUNT_NO_ENTRY);
		ctx->flow.key.ports = 0; // all fragments of a datagram take one tunnel
	}
	if (is_denied(e, &ctx->packet))
		return deny(e, ctx);
	ctx->budget = (struct budget){ e->limits, e->counters };
	ctx->reason = choose_tunnel(e, ctx);
	return ctx->reason == PUNT_NONE ? ENCAPSULATED : PUNTED;
}

static __always_inline enum encap_result apply_limits(struct encap_context *ctx)
{
	if (budget_admits(&ctx->budget, &ctx->flow, ctx->n_packets, &ctx->reason))
		return ctx->reason == PUNT_NONE ? ENCAPSULATED : PUNTED;
	sample_packet(&ctx->flow.key, ctx->n_packets);
	return DROPPED;
}

// Drops and counts a stray as the worker would, or punts it. Only tc pays for an answer, since it also gets the packets
// that XDP punts.
SUBPROGRAM enum encap_result drop_stray(struct encap_context *ctx, int is_xdp)
{
	if (ctx == nullptr)
		return PUNTED;
	const struct packet *p = &ctx->packet;
	const bool is_plain_syn = (ctx->flow.flags & (TCP_SYN | TCP_ACK | TCP_RST | TCP_FIN)) == TCP_SYN;
	const union stray s = { .place = ctx->place,
		                    .port = bpf_ntohs(p->l4.dst_port),
		                    .kind = ctx->kind,
		                    .begins_flow = is_plain_syn || p->protocol == IPPROTO_UDP };
	const __u64 datagram = hash_datagram(p);
	const enum stray_verdict verdict = evaluate_stray(s.word, datagram, ctx->now_ns);
	ctx->reason = verdict == STRAY_DROPPED ? PUNT_NONE : PUNT_NO_ENTRY;
	if (verdict == STRAY_FOR_BACKEND && p->fragment != LATER_FRAGMENT) // it meets an access list before the limits
		return PUNTED;
	if (ctx->budget.limits != 0 && apply_limits(ctx) == DROPPED)
		return DROPPED;
	if (verdict == STRAY_ANSWERED && !is_xdp)
		has_answer(s.word, ctx->now_ns, true);
	if (ctx->reason != PUNT_NONE)
		return PUNTED;
	count_stray(s.word, datagram, ctx->n_packets, bytes_of(&ctx->flow, ctx->n_packets));
	sample_packet(&ctx->flow.key, ctx->n_packets);
	return DROPPED;
}

// ---- Carrying it out ----

// Counts and samples a forwarded packet. `outer_bytes` is 0 if it has no tunnel.
static __always_inline void count_and_sample(const struct encap_context *ctx, __u32 outer_bytes)
{
	const struct tunnel_dst *dst = &ctx->tunnel.dst;
	struct cache_cpu *cpu = find_cpu();
	count_forwarded(ctx->budget.counters, ctx->n_packets, bytes_of(&ctx->flow, ctx->n_packets), dst->had_others,
	                dst->is_pinned);
	if (cpu == nullptr)
		return;
	if (outer_bytes == 0)
		cpu->n_by_mac += ctx->n_packets;
	else
		cpu->outer_bytes += ctx->n_packets * outer_bytes;
	sample_on_cpu(cpu, &ctx->flow.key, ctx->n_packets);
}

// Encapsulates a packet, and counts and samples it. `mac` is the next hop's, and may be NULL under tc.
static __always_inline enum encap_result encap_and_count(struct frame f, struct encap_context *ctx, const __u16 *mac)
{
	if (!put_outer(f, &ctx->tunnel, ctx->packet.is_ip6, ctx->flow.total, mac))
		return punt(ctx, PUNT_KERNEL_ERROR);
	count_and_sample(ctx, ip_bytes(&ctx->packet));
	return mac != nullptr ? ADDRESSED : ENCAPSULATED;
}

// The addresses of a packet's outgoing path, as the functions of mac_paths.h take them.
#define PATH_ENDS(ctx)                                                                                \
	((const record_word *)&(ctx)->tunnel.dst.to)[0], ((const record_word *)&(ctx)->tunnel.dst.to)[1], \
		(ctx)->flow.key.dst[0], (ctx)->flow.key.dst[1]

// Lets the probes of the packet's path begin, once the kernel has routed a tunnel. `hop` is NULL while it has not.
static __always_inline void follow_route(const struct encap_context *ctx, const struct next_hop *hop)
{
	const struct shared_summary *s = find_summary();
	if (ctx->needs_tunnel || s == nullptr)
		return;
	if (hop != nullptr)
		note_route(PATH_ENDS(ctx), mac_as_word(hop->mac) | (__u64)hop->generation << 48);
	else if (is_own(&ctx->tunnel.dst.to))
		note_route(PATH_ENDS(ctx), own_mac() | (__u64)s->hop_generation << 48);
}

// Forwards a packet by changing only its MAC addresses. Returns ENCAPSULATED if it needs its tunnel instead.
SUBPROGRAM enum encap_result forward_by_tc(struct __sk_buff *skb, struct encap_context *ctx)
{
	if (ctx == nullptr)
		return PUNTED;
	const union path_state path = { .word = read_path(PATH_ENDS(ctx), ctx->segment_bytes != 0) };
	if (path.is_due && !send_probe(skb, PATH_ENDS(ctx)))
		return ENCAPSULATED;
	if (!path.is_valid)
		return ENCAPSULATED;
	count_and_sample(ctx, 0);
	return address_to_peer(skb, path.mac) == BPF_F_INGRESS ? FOR_OWN_AGENT : ADDRESSED;
}

// Gives the tunnel its next hop, unless the kernel must route it. The result means nothing.
SUBPROGRAM int recall_gateway(struct __sk_buff *skb, struct encap_context *ctx)
{
	if (ctx == nullptr)
		return 0;
	const struct next_hop *hop = recall_or_await_hop(skb, &ctx->tunnel, ctx->packet.is_ip6, ctx->now_ns);
	ctx->tunnel.gateway = hop != nullptr ? mac_as_word(hop->mac) : 0;
	follow_route(ctx, hop);
	return 0;
}

SUBPROGRAM enum encap_result encap_by_tc(struct __sk_buff *skb, struct encap_context *ctx)
{
	if (ctx == nullptr)
		return PUNTED;
	return encap_and_count(TC_FRAME(skb), ctx, ctx->tunnel.gateway != 0 ? ctx->tunnel.gateway_mac : nullptr);
}

// Prepares a packet that XDP is about to send. Returns PUNTED, DROPPED, or ADDRESSED if it may leave.
static __always_inline enum encap_result admit_by_xdp(struct xdp_md *xdp, struct encap_context *ctx)
{
	if (ctx->kind == KIND_FLOW && !complete_checksum(xdp, &ctx->packet, &ctx->flow))
		return PUNTED;
	if (ctx->budget.limits != 0 && apply_limits(ctx) == DROPPED) // only now, or a packet that tc gets would pay twice
		return DROPPED;
	return ADDRESSED;
}

// Does the work of forward_by_tc under XDP. Only tc can send a probe, or reach this machine's agent.
SUBPROGRAM enum encap_result forward_by_xdp(struct xdp_md *xdp, struct encap_context *ctx)
{
	if (ctx == nullptr)
		return PUNTED;
	const union path_state path = { .word = read_path(PATH_ENDS(ctx), false) };
	if ((!path.is_due && !path.is_valid) || is_own_mac(path.mac))
		return ENCAPSULATED;
	if (choose_hook(&ctx->flow, path.is_due, ctx->now_ns) != SEND_BY_XDP)
		return PUNTED;
	if (!path.is_valid)
		return ENCAPSULATED;
	const enum encap_result result = admit_by_xdp(xdp, ctx);
	struct ethernet *e = (struct ethernet *)bytes_in_place(XDP_FRAME(xdp), 0, sizeof *e);
	if (result != ADDRESSED || e == nullptr)
		return result == DROPPED ? DROPPED : PUNTED;
	*e = macs_to_peer(path.mac);
	count_and_sample(ctx, 0);
	return ADDRESSED;
}

// Returns the MAC address to which XDP can send a tunnel without reordering its flow, or NULL if it must go to tc.
static __always_inline const __u16 *find_mac_for_xdp(const struct encap_context *ctx)
{
	if (settings.is_dedicated)
		return is_behind_passed(find_xdp_lane(&ctx->flow), &ctx->flow, ctx->now_ns) ? nullptr : ctx->tunnel.gateway_mac;
	const struct next_hop *hop = recall_hop_in_order(&ctx->flow, &ctx->tunnel, ctx->packet.is_ip6, ctx->now_ns);
	if (hop == nullptr)
		return nullptr;
	follow_route(ctx, hop);
	return hop->mac;
}

SUBPROGRAM enum encap_result encap_by_xdp(struct xdp_md *xdp, struct encap_context *ctx)
{
	if (ctx == nullptr)
		return PUNTED;
	const __u16 *mac = find_mac_for_xdp(ctx);
	if (mac == nullptr)
		return PUNTED;
	const enum encap_result result = admit_by_xdp(xdp, ctx);
	return result == ADDRESSED ? encap_and_count(XDP_FRAME(xdp), ctx, mac) : result;
}

// Initializes the packet's flow info. Returns false if no entry can decide such a packet.
static __always_inline bool encap_context_init(struct encap_context *ctx)
{
	return flow_info_init(&ctx->flow, &ctx->packet, CACHE_WRAP) || portless_info_init(&ctx->flow, &ctx->packet);
}

// Checks a packet's headers, and notes its kind and size. Returns the reason to punt the packet, or PUNT_NONE.
static __always_inline enum punt_reason measure_for_encap(struct frame f, struct encap_context *ctx)
{
	if (ctx->packet.fragment == WHOLE && has_ports(&ctx->packet)) {
		ctx->kind = KIND_FLOW;
		return measure_packet(f, &ctx->packet, ETH_BYTES, &ctx->flow);
	}
	ctx->kind = measure_stray(f, &ctx->packet, &ctx->flow);
	return ctx->kind == KIND_FLOW ? PUNT_HEADER : PUNT_NONE;
}

// Encapsulates, drops or punts a packet by the flow cache. Call it after encap_context_init.
// Only VIPs have entries, so the caller need not know whether the packet is for one.
static __always_inline enum encap_result encap_by_cache(struct frame f, struct encap_context *ctx)
{
	ctx->reason = measure_for_encap(f, ctx);
	ctx->segment_bytes = segment_bytes(f);
	ctx->n_packets = f.is_xdp ? 1 : packets_of(f.skb, &ctx->flow);
	if (ctx->reason != PUNT_NONE)
		return PUNTED;
	ctx->tunnel = (struct tunnel){ .tos = ctx->flow.tos };
	ctx->now_ns = coarse_now_ns();
	ctx->place = NO_PLACE;
	ctx->budget = (struct budget){};
	enum encap_result result = decide_encap(ctx);
	if (result == STRAY)
		return ends_traceroute(f, &ctx->packet) ? punt(ctx, PUNT_NO_ENTRY) : drop_stray(ctx, f.is_xdp);
	if (!f.is_xdp && ctx->budget.limits != 0)
		result = apply_limits(ctx);
	if (result != ENCAPSULATED)
		return result;
	const uint64_t *client = ctx->flow.key.src;
	ctx->needs_tunnel = needs_tunnel(ctx);
	if (ctx->needs_tunnel == 0)
		ctx->needs_tunnel = f.is_xdp ? keeps_tunnel_by_xdp(f.xdp, client[0], client[1])
		                             : keeps_tunnel_by_tc(f.skb, client[0], client[1]);
	if (ctx->needs_tunnel == 0)
		result = f.is_xdp ? forward_by_xdp(f.xdp, ctx) : forward_by_tc(f.skb, ctx);
	if (result != ENCAPSULATED)
		return result;
	choose_source(&ctx->flow.key, ctx->packet.is_ip6, &ctx->tunnel);
	if (f.is_xdp)
		return encap_by_xdp(f.xdp, ctx);
	if (!settings.is_dedicated)
		recall_gateway(f.skb, ctx);
	return encap_by_tc(f.skb, ctx);
}
