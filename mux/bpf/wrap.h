// A mux's filter sends the plain packets of a port to their DIPs, by that port's entry in the flow cache. tc and XDP
// run the same function. Its larger steps are subprograms, since BPF has few registers and little stack.
#pragma once

#include "common/bpf/lib/clients.h"
#include "common/bpf/lib/tickets.h"
#include "mux/bpf/budget.h"
#include "mux/bpf/counts.h"
#include "mux/bpf/restarts.h"
#include "mux/bpf/samples.h"
#include "mux/bpf/xdp_checksum.h"
#include "mux/bpf/xdp_order.h"

enum wrap_outcome {
	LEFT, // punted, and not counted: XDP passes it to tc, and tc to the worker
	DROPPED,
	WRAPPED, // encapsulated, and the kernel must find its next hop
	ADDRESSED, // encapsulated, and ready for the wire
};

// The state of one packet while the cache handles it.
struct wrapping {
	struct packet packet;
	struct visit visit;
	struct tunnel tunnel;
	__u64 now_ns;
	__u32 place; // the place of its entry
	struct budget budget; // that entry's limits and counters, once its access list has allowed the packet
	__u32 segment_bytes;
	__u32 n_packets;
	enum punt_reason reason; // why the outcome is LEFT, under tc
};

static __always_inline enum wrap_outcome punt(struct wrapping *w, enum punt_reason reason)
{
	w->reason = reason;
	return LEFT;
}

// ---- Deciding, without the frame ----

// Counts and samples a packet that the entry's access list denies. Returns DROPPED.
static __always_inline enum wrap_outcome deny(const struct cache_entry *e, const struct wrapping *w)
{
	count_denied(e, w->n_packets, bytes_of(&w->visit, w->n_packets));
	sample_packet(&w->visit.key, w->n_packets);
	return DROPPED;
}

// Finds a packet's tunnel destination by its entry. Returns the reason to punt the packet, or PUNT_NONE.
static __always_inline enum punt_reason find_way(const struct cache_entry *e, const struct packet *p,
                                                 const struct visit *v, struct way *ret_way)
{
	if (e->table == 0) { // the port has only one DIP
		set_destination(ret_way, e->addr);
		return PUNT_NONE;
	}
	if (e->earlier_table != 0 && stays_with_server(e->earlier_table, e->awaited, v, p->is_ip6)) {
		set_destination(ret_way, e->addr);
		ret_way->mark = mark_of_table(e->table); // a live agent must look for the connection at the stand-ins
		return PUNT_NONE;
	}
	prefetch(find_counters(e->counters, 0));
	return choose_dip(e->table, e->bucket_shift, v, p->is_ip6, ret_way);
}

// Chooses the tunnel's destination and source for a packet that the entry's access list allows.
// Returns the reason to punt the packet, or PUNT_NONE.
static __always_inline enum punt_reason choose_tunnel(const struct cache_entry *e, struct wrapping *w)
{
	const struct packet *p = &w->packet;
	const struct visit *v = &w->visit;
	if ((v->flags & TCP_SYN) != 0 && !e->may_open)
		return PUNT_NEW_FLOW;
	if (!is_within_mtu(v, w->segment_bytes, e->mtu))
		return PUNT_TOO_BIG;
	if (w->segment_bytes != 0 && p->protocol == IPPROTO_UDP)
		return PUNT_LARGE_FRAME;
	if (must_wait(v))
		return PUNT_ORDER;
	const enum punt_reason reason = find_way(e, p, v, &w->tunnel.way);
	if (reason != PUNT_NONE)
		return reason;
	if (w->segment_bytes != 0 && !can_mark_large_frame(p, w->tunnel.way.mark))
		return PUNT_LARGE_FRAME;
	choose_source(&v->key, p->is_ip6, &w->tunnel);
	return PUNT_NONE;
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
// Returns WRAPPED if the packet has its entry and its tunnel, and otherwise LEFT or DROPPED.
SUBPROGRAM enum wrap_outcome decide_wrapping(struct wrapping *w)
{
	if (w == NULL)
		return LEFT;
	w->place = find_port_place(&w->visit.key);
	if (w->place == (__u32)NO_PLACE)
		w->place = find_range_place(&w->visit.key);
	const struct cache_entry *e = entry_at(w->place);
	if (e == NULL || is_cache_expired_at(w->now_ns))
		return punt(w, PUNT_NO_ENTRY);
	if (is_kept(&w->packet))
		return punt(w, PUNT_CLIENT);
	if (is_denied(e, &w->packet))
		return deny(e, w);
	w->budget = (struct budget){ e->limits, e->counters };
	w->reason = choose_tunnel(e, w);
	return w->reason == PUNT_NONE ? WRAPPED : LEFT;
}

static __always_inline enum wrap_outcome apply_limits(struct wrapping *w)
{
	if (budget_admits(&w->budget, &w->visit, w->n_packets, &w->reason))
		return w->reason == PUNT_NONE ? WRAPPED : LEFT;
	sample_packet(&w->visit.key, w->n_packets);
	return DROPPED;
}

// ---- Carrying it out ----

// Encapsulates a packet, and counts and samples it. `hop` may be NULL under tc.
static __always_inline enum wrap_outcome wrap_and_count(struct frame f, struct wrapping *w, const struct next_hop *hop)
{
	const struct way *way = &w->tunnel.way;
	if (!put_outer(f, &w->tunnel, w->packet.is_ip6, w->visit.total, hop != NULL ? hop->mac : NULL))
		return punt(w, PUNT_KERNEL_ERROR);
	count_forwarded(w->budget.counters, w->n_packets, bytes_of(&w->visit, w->n_packets), way->had_others,
	                way->is_pinned);
	sample_packet(&w->visit.key, w->n_packets);
	return hop != NULL ? ADDRESSED : WRAPPED;
}

SUBPROGRAM enum wrap_outcome wrap_by_tc(struct __sk_buff *skb, struct wrapping *w)
{
	if (w == NULL)
		return LEFT;
	return wrap_and_count(TC_FRAME(skb), w, recall_or_await_hop(skb, &w->tunnel, w->packet.is_ip6, w->now_ns));
}

SUBPROGRAM enum wrap_outcome wrap_by_xdp(struct xdp_md *xdp, struct wrapping *w)
{
	if (w == NULL)
		return LEFT;
	const struct next_hop *hop = recall_hop_in_order(&w->visit, &w->tunnel, w->packet.is_ip6, w->now_ns);
	if (hop == NULL || !complete_checksum(xdp, &w->packet, &w->visit))
		return LEFT;
	if (w->budget.limits != 0 && apply_limits(w) == DROPPED) // only now, or a packet that tc gets would pay twice
		return DROPPED;
	return wrap_and_count(XDP_FRAME(xdp), w, hop);
}

// Encapsulates, drops or punts a packet by the flow cache. Call it after begin_visit.
// Only VIPs have entries, so the caller need not know whether the packet is for one.
static __always_inline enum wrap_outcome cache_wrap(struct frame f, struct wrapping *w)
{
	w->reason = measure_packet(f, &w->packet, ETH_BYTES, &w->visit);
	w->segment_bytes = segment_bytes(f);
	w->n_packets = f.is_xdp ? 1 : packets_of(f.skb, &w->visit);
	if (w->reason != PUNT_NONE)
		return LEFT;
	w->tunnel = (struct tunnel){ .tos = w->visit.tos };
	w->now_ns = coarse_now_ns();
	w->place = NO_PLACE;
	w->budget = (struct budget){ 0 };
	enum wrap_outcome outcome = decide_wrapping(w);
	if (!f.is_xdp && w->budget.limits != 0)
		outcome = apply_limits(w);
	if (outcome != WRAPPED)
		return outcome;
	return f.is_xdp ? wrap_by_xdp(f.xdp, w) : wrap_by_tc(f.skb, w);
}
