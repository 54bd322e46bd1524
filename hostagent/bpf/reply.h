// Translates a reply of the machine or a VM for its client.
#pragma once

#include "hostagent/bpf/serve.h"

static __always_inline __u64 events_of_reply(const struct shared_record *r, const struct packet *p,
                                             const struct flow_info *info)
{
	if (p->protocol != IPPROTO_TCP)
		return r->is_answered ? 0 : record_event_bit(EVENT_ANSWERED);
	if ((info->flags & TCP_RST) != 0)
		return record_event_bit(EVENT_MACHINE_RST);
	if ((info->flags & TCP_SYN) != 0)
		return record_event_bit(EVENT_ANSWERED);
	return (info->flags & TCP_FIN) != 0 ? record_event_bit(EVENT_MACHINE_FIN) : 0;
}

// Translates a reply by the port entry that its flow's permit names. `link` is the sender, as in an entry.
// Returns the reason to punt the reply, or PUNT_NONE.
static __always_inline enum punt_reason reply_by_port(struct __sk_buff *skb, struct packet *p,
                                                      const struct flow_info *info, __u32 link)
{
	struct flow f;
	if (!flow_at(p->record - 1, &f) || f.record->permit == 0)
		return PUNT_NO_ENTRY;
	const struct cache_entry *e = find_entry_of_permit(f.record->permit);
	if (e == nullptr || e->link != link)
		return PUNT_FLOW_STATE;
	const __u64 events = events_of_reply(f.record, p, info);
	const int mss = read_mss(skb, p, info);
	const enum punt_reason reason = check_carrying(skb, info, mss, e->reply_mtu, events);
	if (reason != PUNT_NONE)
		return reason;
	if (awaits_worker(info))
		return PUNT_ORDER;
	if (p->protocol != IPPROTO_TCP && events != 0) {
		f.record->completed_us = program_now_us();
		f.record->is_answered = true;
	}
	note_carried(skb, info, &f, true, events, clamp_mss(skb, p, mss, e->mss));
	count_usage(skb, e, info, USAGE_OUT);
	translate_by(skb, p, e->key.dst, join_ports(e->key.ports >> 16, p->l4.dst_port), true);
	return PUNT_NONE;
}

// Translates a reply by its flow's own entry. Returns the reason to punt it, or PUNT_NONE.
static __always_inline enum punt_reason reply_by_flow(struct __sk_buff *skb, struct packet *p,
                                                      const struct flow_info *info, struct cache_entry *e)
{
	const enum punt_reason reason = check_steady(skb, e, info);
	if (reason != PUNT_NONE)
		return reason;
	translate_by(skb, p, e->addr, e->ports, true);
	count_carried(skb, e, info);
	count_usage(skb, e, info, USAGE_OUT);
	return PUNT_NONE;
}

// Translates the machine's reply by its flow's own entry, or else by its port's. Returns the reason to punt it, or
// PUNT_NONE.
static __always_inline enum punt_reason try_reply(struct __sk_buff *skb, struct packet *p, struct flow_info *info)
{
	const enum punt_reason reason = measure(skb, p, ETH_BYTES, info);
	if (reason != PUNT_NONE)
		return reason;
	if (is_cache_expired())
		return PUNT_NO_ENTRY;
	struct cache_entry *e = find_flow_entry(info);
	if (e == nullptr || e->link != 0)
		return reply_by_port(skb, p, info, 0);
	return reply_by_flow(skb, p, info, e);
}

// Translates the machine's reply by the flow cache. Returns true if it has done so, and `p` then describes the new
// packet. Otherwise the packet must be punted, and has changed only by its punt sequence number.
SUBPROGRAM int cache_reply(struct __sk_buff *skb, struct packet *p)
{
	struct flow_info info;
	if (p == nullptr || !flow_info_init(&info, p, CACHE_REPLY))
		return false;
	const enum punt_reason reason = try_reply(skb, p, &info);
	if (reason == PUNT_NONE)
		return true;
	stamp_punt_seq(skb, info.hash, reason, PUNT_SEQ_FROM_MACHINE);
	return false;
}
