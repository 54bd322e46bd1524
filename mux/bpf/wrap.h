// A mux's filter sends the plain packets of a port to their DIPs, by that port's entry in the flow cache.
#pragma once

#include "common/bpf/clients.h"
#include "common/bpf/tickets.h"
#include "mux/bpf/counts.h"
#include "mux/bpf/restarts.h"
#include "mux/bpf/samples.h"
#include "mux/bpf/tunnel.h"

enum wrap_outcome { LEFT_TO_MUX, WRAPPED, DENIED };

static __always_inline enum wrap_outcome punt(struct __sk_buff *skb, const struct visit *v, enum punt_reason reason)
{
	give_ticket(skb, v->hash, reason, TICKET_FROM_WIRE);
	return LEFT_TO_MUX;
}

static __always_inline enum wrap_outcome deny(struct __sk_buff *skb, struct cache_entry *e, const struct packet *p,
                                              const struct visit *v)
{
	const __u32 n = packets_of(skb, v);
	count_denied(e, n, bytes_of(v, n));
	sample_packet(&v->key, n);
	return DENIED;
}

static __always_inline enum punt_reason find_way(const struct cache_entry *e, const struct packet *p,
                                                 const struct visit *v, struct way *ret_way)
{
	*ret_way = (struct way){ .to = addr_of_words(e->addr) };
	if (e->table == 0) // the port has only one DIP
		return PUNT_NONE;
	if (e->earlier_table != 0 && stays_with_server(e->earlier_table, e->awaited, v, p->is_ip6)) {
		ret_way->mark = mark_of_table(e->table); // a live agent must look for the connection at the stand-ins
		return PUNT_NONE;
	}
	return choose_dip(e->table, v, p->is_ip6, ret_way);
}

// For a packet that the entry's access list allows.
static __always_inline enum punt_reason wrap_by_entry(struct __sk_buff *skb, const struct cache_entry *e,
                                                      const struct packet *p, const struct visit *v,
                                                      struct way *ret_way)
{
	if ((v->flags & TCP_SYN) != 0 && !e->may_open)
		return PUNT_NEW_FLOW;
	if (!fits(skb, v, e->mtu))
		return PUNT_TOO_BIG;
	if (is_large_udp(skb, p))
		return PUNT_LARGE_FRAME;
	if (must_wait(v))
		return PUNT_ORDER;
	const enum punt_reason reason = find_way(e, p, v, ret_way);
	if (reason != PUNT_NONE)
		return reason;
	if (!can_mark(skb, p, ret_way->mark))
		return PUNT_LARGE_FRAME;
	return put_outer(skb, p->is_ip6, v, ret_way);
}

// p->dst becomes the destination of the packet's tunnel.
SUBPROGRAM enum wrap_outcome cache_wrap(struct __sk_buff *skb, struct packet *p)
{
	struct visit v;
	struct way way;
	if (p == NULL || !begin_visit(&v, p, CACHE_WRAP))
		return LEFT_TO_MUX;
	enum punt_reason reason = measure(skb, p, ETH_BYTES, &v);
	if (reason != PUNT_NONE)
		return punt(skb, &v, reason);
	if (is_cache_expired())
		return punt(skb, &v, PUNT_NO_ENTRY);
	struct cache_entry *e = entry_at(find_port_place(&v.key));
	if (e == NULL)
		return punt(skb, &v, PUNT_NO_ENTRY);
	if (is_kept(p))
		return punt(skb, &v, PUNT_CLIENT);
	if (is_denied(e, p))
		return deny(skb, e, p, &v);
	reason = wrap_by_entry(skb, e, p, &v, &way);
	if (reason != PUNT_NONE)
		return punt(skb, &v, reason);

	const __u32 n = packets_of(skb, &v);
	count_forwarded(e, n, bytes_of(&v, n), way.had_others, way.is_pinned);
	sample_packet(&v.key, n);
	p->dst = way.to;
	return WRAPPED;
}
