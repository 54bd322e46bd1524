// A mux's filter sends the plain packets of a port to their DIPs, by that port's entry in the flow cache. tc and XDP
// run the same function. Its larger steps are subprograms, since BPF has few registers and little stack.
#pragma once

#include "common/bpf/lib/clients.h"
#include "common/bpf/lib/punt_seq.h"
#include "mux/bpf/budget.h"
#include "mux/bpf/counts.h"
#include "mux/bpf/gateways.h"
#include "mux/bpf/restarts.h"
#include "mux/bpf/samples.h"
#include "mux/bpf/xdp_checksum.h"
#include "mux/bpf/xdp_order.h"

enum encap_result {
	PUNTED, // not counted: XDP passes it to tc, and tc to the worker
	DROPPED,
	ENCAPSULATED, // the kernel must find its next hop
	ADDRESSED, // encapsulated, and ready for the wire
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
	enum punt_reason reason; // why the result is PUNTED, under tc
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
	if (e->earlier_table != 0 && stays_with_server(e->earlier_table, e->awaited, info, p->is_ip6)) {
		set_destination(ret_dst, e->addr);
		ret_dst->mark = mark_of_table(e->table); // a live agent must look for the connection at the stand-ins
		return PUNT_NONE;
	}
	prefetch(find_counters(e->counters, 0));
	return choose_dip(e->table, e->bucket_shift, info, p->is_ip6, ret_dst);
}

// Chooses the tunnel's destination and source for a packet that the entry's access list allows.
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
	choose_source(&info->key, p->is_ip6, &ctx->tunnel);
	if (!settings.is_dedicated)
		return PUNT_NONE;
	ctx->tunnel.gateway = find_gateway_of_flow(&info->key, p->is_ip6);
	return ctx->tunnel.gateway != 0 ? PUNT_NONE : PUNT_NO_GATEWAY;
}

// Returns the place of the range entry for a flow's destination, or NO_PLACE.
SUBPROGRAM int find_range_place(const struct cache_key *of_flow)
{
	const struct cache_head *head = find_head();
	if (of_flow == NULL || head == NULL)
		return NO_PLACE;
	const struct cache_key key = cache_range_key(of_flow);
	return find_place(&key, cache_hash(&key, head->seed));
}

// Looks up a packet's entry, checks its client and chooses its tunnel, without changing the frame.
// Returns ENCAPSULATED if the packet has its entry and its tunnel, and otherwise PUNTED or DROPPED.
SUBPROGRAM enum encap_result decide_encap(struct encap_context *ctx)
{
	if (ctx == NULL)
		return PUNTED;
	ctx->place = find_port_place(&ctx->flow.key);
	if (ctx->place == (__u32)NO_PLACE)
		ctx->place = find_range_place(&ctx->flow.key);
	const struct cache_entry *e = entry_at(ctx->place);
	if (e == NULL || is_cache_expired_at(ctx->now_ns))
		return punt(ctx, PUNT_NO_ENTRY);
	if (is_on_punt_list(&ctx->packet))
		return punt(ctx, PUNT_CLIENT);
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

// ---- Carrying it out ----

// Encapsulates a packet, and counts and samples it. `mac` is the next hop's, and may be NULL under tc.
static __always_inline enum encap_result encap_and_count(struct frame f, struct encap_context *ctx, const __u16 *mac)
{
	const struct tunnel_dst *dst = &ctx->tunnel.dst;
	if (!put_outer(f, &ctx->tunnel, ctx->packet.is_ip6, ctx->flow.total, mac))
		return punt(ctx, PUNT_KERNEL_ERROR);
	count_forwarded(ctx->budget.counters, ctx->n_packets, bytes_of(&ctx->flow, ctx->n_packets), dst->had_others,
	                dst->is_pinned);
	sample_packet(&ctx->flow.key, ctx->n_packets);
	return mac != NULL ? ADDRESSED : ENCAPSULATED;
}

SUBPROGRAM enum encap_result encap_by_tc(struct __sk_buff *skb, struct encap_context *ctx)
{
	if (ctx == NULL)
		return PUNTED;
	const __u16 *mac = ctx->tunnel.gateway_mac;
	if (!settings.is_dedicated) {
		const struct next_hop *hop = recall_or_await_hop(skb, &ctx->tunnel, ctx->packet.is_ip6, ctx->now_ns);
		mac = hop != NULL ? hop->mac : NULL;
	}
	return encap_and_count(TC_FRAME(skb), ctx, mac);
}

// Returns the MAC address to which XDP can send a packet without reordering its flow, or NULL if it must go to tc.
static __always_inline const __u16 *find_mac_for_xdp(const struct encap_context *ctx)
{
	if (settings.is_dedicated)
		return is_behind_passed(find_xdp_lane(&ctx->flow), &ctx->flow, ctx->now_ns) ? NULL : ctx->tunnel.gateway_mac;
	const struct next_hop *hop = recall_hop_in_order(&ctx->flow, &ctx->tunnel, ctx->packet.is_ip6, ctx->now_ns);
	return hop != NULL ? hop->mac : NULL;
}

SUBPROGRAM enum encap_result encap_by_xdp(struct xdp_md *xdp, struct encap_context *ctx)
{
	if (ctx == NULL)
		return PUNTED;
	const __u16 *mac = find_mac_for_xdp(ctx);
	if (mac == NULL || !complete_checksum(xdp, &ctx->packet, &ctx->flow))
		return PUNTED;
	if (ctx->budget.limits != 0 && apply_limits(ctx) == DROPPED) // only now, or a packet that tc gets would pay twice
		return DROPPED;
	return encap_and_count(XDP_FRAME(xdp), ctx, mac);
}

// Encapsulates, drops or punts a packet by the flow cache. Call it after flow_info_init.
// Only VIPs have entries, so the caller need not know whether the packet is for one.
static __always_inline enum encap_result encap_by_cache(struct frame f, struct encap_context *ctx)
{
	ctx->reason = measure_packet(f, &ctx->packet, ETH_BYTES, &ctx->flow);
	ctx->segment_bytes = segment_bytes(f);
	ctx->n_packets = f.is_xdp ? 1 : packets_of(f.skb, &ctx->flow);
	if (ctx->reason != PUNT_NONE)
		return PUNTED;
	ctx->tunnel = (struct tunnel){ .tos = ctx->flow.tos };
	ctx->now_ns = coarse_now_ns();
	ctx->place = NO_PLACE;
	ctx->budget = (struct budget){ 0 };
	enum encap_result result = decide_encap(ctx);
	if (!f.is_xdp && ctx->budget.limits != 0)
		result = apply_limits(ctx);
	if (result != ENCAPSULATED)
		return result;
	return f.is_xdp ? encap_by_xdp(f.xdp, ctx) : encap_by_tc(f.skb, ctx);
}
