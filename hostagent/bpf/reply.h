// Translates the machine's reply for its client.
#pragma once

#include "hostagent/bpf/serve.h"

// A closed entry keeps its version, so its tag counts, too.
static __always_inline const struct cache_entry *find_entry_of_permit(__u64 permit)
{
	const __u32 place = cache_place_of_permit(permit);
	const struct cache_set *set = find_set(place / CACHE_WAYS);
	if (set == NULL || *(const volatile __u16 *)&set->tags[place % CACHE_WAYS] < CACHE_FIRST_TAG)
		return NULL;
	const struct cache_entry *e = &set->entries[place % CACHE_WAYS];
	if (cache_permit(place, e->version) != permit)
		return NULL;
	return e;
}

static __always_inline enum punt_reason reply_by_port(struct __sk_buff *skb, struct packet *p, const struct visit *v)
{
	if (p->permit == 0)
		return PUNT_NO_ENTRY;
	const struct cache_entry *e = find_entry_of_permit(p->permit);
	if (e == NULL)
		return PUNT_FLOW_STATE;
	const int mss = read_mss(skb, p, v);
	const enum punt_reason reason = check_reportable(skb, v, mss, e->reply_mtu);
	if (reason != PUNT_NONE)
		return reason;
	if (must_wait(v)) {
		const struct shared_tuple t = { p->src, p->dst, p->l4.src_port, p->l4.dst_port, p->protocol };
		flows_match(&t, 0, 0, true); // ends the flow's permit
		return PUNT_ORDER;
	}
	translate_by(skb, p, e->key.dst, join_ports(e->key.ports >> 16, p->l4.dst_port), true);
	report(skb, p, v, clamp_mss(skb, p, mss, e->mss));
	return PUNT_NONE;
}

static __always_inline enum punt_reason try_reply(struct __sk_buff *skb, struct packet *p, struct visit *v)
{
	enum punt_reason reason = measure(skb, p, ETH_BYTES, v);
	if (reason != PUNT_NONE)
		return reason;
	if (is_cache_expired())
		return PUNT_NO_ENTRY;
	struct cache_entry *e = find_flow_entry(v);
	if (e == NULL)
		return reply_by_port(skb, p, v);
	reason = check_steady(skb, e, v);
	if (reason != PUNT_NONE)
		return reason;
	translate_by(skb, p, e->addr, e->ports, true);
	count_carried(skb, e, v);
	return PUNT_NONE;
}

// True: the filter has done the agent's work, and `p` describes the new packet. Otherwise the packet is for the agent,
// and has changed only by its ticket.
SUBPROGRAM int cache_reply(struct __sk_buff *skb, struct packet *p)
{
	struct visit v;
	if (p == NULL || !begin_visit(&v, p, CACHE_REPLY))
		return false;
	const enum punt_reason reason = try_reply(skb, p, &v);
	if (reason == PUNT_NONE)
		return true;
	give_ticket(skb, v.hash, reason, TICKET_FROM_MACHINE);
	return false;
}
