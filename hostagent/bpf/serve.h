// An agent's filters translate the flows of the machine and its VMs, by the flow cache
// (hostagent/core/path/cache/agent_cache.h).
// This file has the parts that both directions share (decap.h and reply.h).
#pragma once

#include "common/bpf/lib/punt_seq.h"
#include "hostagent/bpf/flows.h"
#include "hostagent/bpf/rewrite.h"
#include "hostagent/bpf/usage.h"

enum { MSS_OPTION = 0x0204 }; // the option's kind and length

#define AWAY_NS 600000000ull // a worker renews the deadline at least twice in this time

// Returns true if no worker has renewed the cache's deadline within the last AWAY_NS.
static __always_inline bool is_agent_away(void)
{
	const struct cache_head *head = find_head();
	return head != nullptr && head->until_ns + AWAY_NS < coarse_now_ns() + CACHE_DEADLINE_US * 1000ull;
}

// Returns true if a packet must follow an earlier one of its flow through the worker. An absent worker would hold the
// flow up for as long as it is away.
static __always_inline bool awaits_worker(const struct flow_info *info)
{
	return must_wait(info) && !is_agent_away();
}

static __always_inline void translate_by(struct __sk_buff *skb, struct packet *p, const uint64_t *addr, __u32 ports,
                                         bool is_src)
{
	const struct shared_addr copy = addr_of_words(addr);
	translate(skb, p, &copy, ports, is_src);
}

enum { MSS_UNKNOWN = -1 };

// Returns the MSS of a SYN, or 0 for a SYN without options and for any other packet.
// Operating systems make the MSS their first option. If another one comes first, this returns MSS_UNKNOWN.
static __always_inline int read_mss(struct __sk_buff *skb, const struct packet *p, const struct flow_info *info)
{
	__be16 option[2];
	if ((info->flags & TCP_SYN) == 0 || info->header_bytes == ip_bytes(p) + TCP_BYTES)
		return 0;
	if (!LOAD(skb, p->l4_off + TCP_BYTES, &option) || option[0] != bpf_htons(MSS_OPTION))
		return MSS_UNKNOWN;
	return bpf_ntohs(option[1]);
}

// Lowers a SYN's MSS option from `mss` to `most`, if it is higher. Returns true if it has changed the packet.
static __always_inline bool clamp_mss(struct __sk_buff *skb, const struct packet *p, int mss, __u16 most)
{
	const __be16 lower = bpf_htons(most);
	if (mss <= most)
		return false;
	bpf_l4_csum_replace(skb, p->l4_off + TCP_CHECKSUM, bpf_htons(mss), lower, sizeof lower);
	bpf_skb_store_bytes(skb, p->l4_off + TCP_BYTES + 2, &lower, sizeof lower, 0);
	return true;
}

// Returns the reason why a flow's own entry cannot carry this packet, or PUNT_NONE. The packets that begin and end a
// connection change its state, so the worker gets them. While it is away, a connection can still end, and its flow
// then expires.
static __always_inline enum punt_reason check_steady(const struct __sk_buff *skb, const struct cache_entry *e,
                                                     const struct flow_info *info)
{
	if ((info->flags & (TCP_SYN | TCP_FIN | TCP_RST)) != 0 && ((info->flags & TCP_SYN) != 0 || !is_agent_away()))
		return PUNT_FLOW_STATE;
	if (!fits(skb, info, e->mtu))
		return PUNT_TOO_BIG;
	if (awaits_worker(info))
		return PUNT_ORDER;
	return PUNT_NONE;
}

// Returns the reason why a port entry cannot carry this packet, or PUNT_NONE. A port entry carries only packets that
// fit the MTU and that the filter can clamp, and no event that nobody would read.
static __always_inline enum punt_reason check_carrying(const struct __sk_buff *skb, const struct flow_info *info,
                                                       int mss, __u32 mtu, __u64 events)
{
	const struct cache_control *control = find_control_block();
	if (mss == MSS_UNKNOWN)
		return PUNT_HEADER;
	if (!fits(skb, info, mtu))
		return PUNT_TOO_BIG;
	if (events != 0 && (control == nullptr || !control->is_listening))
		return PUNT_BACKLOG;
	return PUNT_NONE;
}

// Returns the program's CLOCK_BOOTTIME in microseconds, modulo 2^32.
static __always_inline __u32 program_now_us(void)
{
	const struct cache_control *control = find_control_block();
	if (control == nullptr)
		return 0;
	return (bpf_ktime_get_boot_ns() + control->boottime_offset_ns) / 1000;
}

// Adds a carried packet's counts and events to its flow's record, and marks the record as dirty. An event that the
// worker has not read yet is not added again, so its byte cannot overflow.
static __always_inline void note_carried(const struct __sk_buff *skb, const struct flow_info *info,
                                         const struct flow *f, bool is_reply, __u64 events, bool is_clamped)
{
	const __u64 n = packets_of(skb, info);
	const __u64 unread = f->record->events;
	events &= ~(unread | unread >> 1);
	events |= is_clamped * record_event_bit(EVENT_CLAMPS);
	if (events != 0)
		add_in_order(&f->record->events, events);
	add_in_order(&f->record->volumes[is_reply], n << RECORD_BYTE_BITS | bytes_of(info, n));
	mark_dirty(f);
}

// Returns the place of the flow's own entry, or NO_PLACE.
static __always_inline int find_flow_place(const struct flow_info *info)
{
	const struct cache_control *control = find_control_block();
	if (control == nullptr || control->lanes[cache_lane_of(info->hash)].n_entries == 0)
		return NO_PLACE;
	return find_place(&info->key, info->hash);
}

// Returns the flow's own entry, or NULL if it has none.
static __always_inline struct cache_entry *find_flow_entry(const struct flow_info *info)
{
	const int place = find_flow_place(info);
	return place != NO_PLACE ? entry_at(place) : nullptr;
}
