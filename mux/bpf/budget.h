// Applies a VIP's limits, and then the mux's max_pps or the VIP's fair share. It is the twin of mux/core/path/gate.c
// and limit_signs.c.
#pragma once

#include "common/bpf/lib/flow_info.h"
#include "mux/bpf/allowances.h"
#include "mux/bpf/counts.h"
#include "mux/core/overload/fair_share.h"

enum { WITHIN_LIMITS = CACHE_LIMIT_COUNTS };

// The fields of an entry that its limits need.
struct budget {
	__u32 limits;
	__u32 counters;
};

static __always_inline const struct cache_limits *find_limits(__u32 at)
{
	return (const struct cache_limits *)find_arena_slot(at);
}

static __always_inline bool begins_connection(const struct flow_info *info)
{
	return (info->flags & (TCP_SYN | TCP_ACK)) == TCP_SYN;
}

// ---- Signs of real clients ----

// Counts a dropped SYN, and returns true if this CPU has dropped a flood of the VIP's SYNs in the present second.
// The mux ignores the last client during a flood, which would make all CPUs compete for its cache line.
static __always_inline bool is_syn_flood(struct cache_cpu *cpu, __u32 slot, __u64 now_us)
{
	struct cache_syn_drops *drops = &cpu->syn_drops[slot % CACHE_SYN_DROPS];
	const __u32 second = (__u32)(now_us / 1000000);
	if (drops->second != second || drops->slot != slot)
		*drops = (struct cache_syn_drops){ .second = second, .slot = (__u16)slot };
	if (drops->n > 2 * LIMIT_WATCH_FLOOD_SYNS)
		return true;
	drops->n++;
	return false;
}

// Remembers a SYN, and returns true if it repeats a dropped one.
// Like the other global functions, it takes no pointer for Linux 5.10's sake.
__noinline int note_syn(__u64 connection, __u32 seq, int is_dropped)
{
	struct payer p;
	return find_payer(&p) && seen_syns_put(&p.budgets->syns, connection, seq, is_dropped, coarse_now_ns() / 1000);
}

// Remembers the client of a dropped SYN, and returns true if the VIP's last dropped SYN came from the same client.
__noinline int note_dropped_client(__u32 slot, __u64 client)
{
	struct payer p;
	if (!find_payer(&p) || is_syn_flood(p.cpu, slot, p.cpu->now >> ALLOWANCE_SHIFT))
		return false;
	return seen_syns_note_dropped(&p.budgets->syns, at_most(slot, LIMIT_VIPS - 1), client);
}

static __always_inline bool has_tcp_options(const struct flow_info *info)
{
	return info->header_bytes >= (cache_addr_is_ip6(info->key.dst) ? IP6_BYTES : IP4_BYTES) + LIMIT_SIGNS_TCP_BYTES;
}

// Returns true if a packet looks like part of a real client's flow. That is any UDP, or an ACK that has TCP options or
// follows a known SYN.
static __always_inline bool is_mid_stream(struct payer p, const struct flow_info *info, __u64 connection)
{
	if ((info->flags & (TCP_SYN | TCP_RST | TCP_ACK)) != TCP_ACK)
		return info->key.protocol == IPPROTO_UDP;
	return has_tcp_options(info) || seen_syns_has(&p.budgets->syns, connection);
}

// Counts the signs of real clients among a VIP's packets. Call it for each SYN, and for each dropped frame.
SUBPROGRAM int note_signs(__u32 counters, __u32 limits, const struct flow_info *info, __u32 n_dropped)
{
	struct payer p;
	const struct cache_limits *l = find_limits(limits);
	if (info == nullptr || l == nullptr || l->burst_ms == 0 || !find_payer(&p))
		return 0;
	if (begins_connection(info))
		count_of_limits(counters, CACHE_SYNS, 1, 0);
	if (!l->is_service)
		return 0;
	const __u64 client =
		seen_syns_hash_client(info->key.src[0], info->key.src[1], l->slot, (__u16)(info->key.ports >> 16));
	const __u64 connection = seen_syns_hash_connection(client, (__u16)info->key.ports);
	if (!begins_connection(info)) {
		if (is_mid_stream(p, info, connection))
			count_of_limits(counters, CACHE_MID_STREAM, n_dropped, 0);
	} else if (has_tcp_options(info)) {
		if (note_syn(connection, info->seq, n_dropped != 0))
			count_of_limits(counters, CACHE_SYNS_RETRIED, 1, 0);
		if (n_dropped != 0 && note_dropped_client(l->slot, client))
			count_of_limits(counters, CACHE_SYNS_IN_A_ROW, 1, 0);
	}
	return 0;
}

// ---- Limits ----

static __always_inline __u64 burst_of(const struct cache_limits *l)
{
	return allowance_time(l->burst_ms * 1000ull);
}

// Returns true if a large frame costs more than a quarter of the burst, so that the worker must segment it.
// The filters admit or drop a large frame as a whole, which is too coarse under a low limit.
static __always_inline bool is_too_coarse(const struct cache_limits *l, __u32 n_packets, __u32 n_bytes)
{
	if (n_packets == 1)
		return false;
	return l->packet * n_packets > burst_of(l) / 4 || allowance_bytes(l->bits, n_bytes) > burst_of(l) / 4;
}

// Charges a frame to its VIP's limits. Returns the enum cache_limit_count of the limit that refuses it, or
// WITHIN_LIMITS. It may set *reason to PUNT_LARGE_FRAME. A frame that is punted is checked, but pays nothing here.
SUBPROGRAM __u32 spend_limits(__u32 limits, const struct flow_info *info, __u32 n_packets, enum punt_reason *reason)
{
	struct payer p;
	const struct cache_limits *l = find_limits(limits);
	if (info == nullptr || reason == nullptr || l == nullptr || !find_payer(&p))
		return CACHE_OVER_PPS;
	if (*reason == PUNT_NONE && is_too_coarse(l, n_packets, bytes_of(info, n_packets)))
		*reason = PUNT_LARGE_FRAME;
	if (*reason != PUNT_NONE)
		p.price_mask = 0;
	const __u32 dues = l->slot * DUES_PER_VIP;
	const __u64 burst = burst_of(l);
	if (l->syn != 0 && begins_connection(info) && !spend(p, dues + CACHE_OVER_SYN, l->syn, burst))
		return CACHE_OVER_SYN;
	if (l->packet != 0 && !spend(p, dues + CACHE_OVER_PPS, l->packet * n_packets, burst))
		return CACHE_OVER_PPS;
	if (l->bits != 0 && !spend(p, dues + CACHE_OVER_BPS, allowance_bytes(l->bits, bytes_of(info, n_packets)), burst))
		return CACHE_OVER_BPS;
	return WITHIN_LIMITS;
}

// Charges a frame to the mux's max_pps, or to its VIP's fair share while shares apply. Only a mux with max_pps calls
// it. Returns false if the frame must be dropped, and counts that drop.
__noinline int spend_capacity(__u32 counters, __u32 limits, __u32 n_packets, __u32 n_bytes, enum punt_reason reason)
{
	struct payer p;
	const struct cache_limits *l = find_limits(limits);
	if (l == nullptr || !find_payer(&p))
		return false;
	if (reason != PUNT_NONE)
		p.price_mask = 0;
	if (p.cpu->now < p.budgets->shares_until) {
		const __u64 price = allowance_price(fair_share_pps(p.budgets->level, l->weight)) * n_packets;
		if (spend(p, l->slot * DUES_PER_VIP + CACHE_OVER_SHARE, price, allowance_time(FAIR_SHARE_BURST_US)))
			return true;
		count_of_limits(counters, CACHE_OVER_SHARE, n_packets, n_bytes);
		return false;
	}
	if (spend(p, DUE_OF_MAX_PPS, p.budgets->max_pps_price * n_packets, p.budgets->max_pps_burst))
		return true;
	p.cpu->over_max_pps += n_packets;
	p.cpu->over_max_pps_bytes += n_bytes;
	return false;
}

// Applies all limits to a packet whose entry has any, as the last step before the packet changes. Returns false if the
// packet must be dropped, and counts that drop.
// `reason` says why the packet is punted to the worker, and may gain a value. Such a packet pays there, but its excess
// is dropped here.
static __always_inline bool budget_admits(const struct budget *b, const struct flow_info *info, __u32 n_packets,
                                          enum punt_reason *reason)
{
	const __u32 excess = spend_limits(b->limits, info, n_packets, reason);
	if (excess != WITHIN_LIMITS) {
		count_of_limits(b->counters, excess, n_packets, bytes_of(info, n_packets));
		note_signs(b->counters, b->limits, info, n_packets);
		return false;
	}
	if (begins_connection(info) && *reason == PUNT_NONE)
		note_signs(b->counters, b->limits, info, 0);
	const struct cache_budgets *budgets = find_budgets();
	if (budgets == nullptr || budgets->max_pps_price == 0)
		return true;
	return spend_capacity(b->counters, b->limits, n_packets, bytes_of(info, n_packets), *reason);
}
