// An agent's filters translate the flows of the machine, by the flow cache (hostagent/core/path/cache/agent_cache.h).
// This file has the parts that both directions share (unwrap.h and reply.h).
#pragma once

#include "common/bpf/reports.h"
#include "common/bpf/tickets.h"
#include "hostagent/bpf/flows.h"
#include "hostagent/bpf/rewrite.h"

enum { MSS_OPTION = 0x0204 }; // its kind and length

static __always_inline void translate_by(struct __sk_buff *skb, struct packet *p, const uint64_t *addr, __u32 ports,
                                         bool is_src)
{
	const struct shared_addr copy = addr_of_words(addr);
	translate(skb, p, &copy, ports, is_src);
}

enum { MSS_UNKNOWN = -1 };

// Returns the MSS of a SYN, or 0 for any other packet. Operating systems make it their first option.
static __always_inline int read_mss(struct __sk_buff *skb, const struct packet *p, const struct visit *v)
{
	__be16 option[2];
	if ((v->flags & TCP_SYN) == 0 || v->header_bytes == ip_bytes(p) + TCP_BYTES)
		return 0;
	if (!LOAD(skb, p->l4_off + TCP_BYTES, &option) || option[0] != bpf_htons(MSS_OPTION))
		return MSS_UNKNOWN;
	return bpf_ntohs(option[1]);
}

// Returns CACHE_CLAMPED or 0.
static __always_inline __u32 clamp_mss(struct __sk_buff *skb, const struct packet *p, int mss, __u16 most)
{
	const __be16 lower = bpf_htons(most);
	if (mss <= most)
		return 0;
	bpf_l4_csum_replace(skb, p->l4_off + TCP_CHECKSUM, bpf_htons(mss), lower, sizeof lower);
	bpf_skb_store_bytes(skb, p->l4_off + TCP_BYTES + 2, &lower, sizeof lower, 0);
	return CACHE_CLAMPED;
}

// The packets that begin and end a connection change its state, so an entry of a flow never carries them.
static __always_inline enum punt_reason check_steady(const struct __sk_buff *skb, const struct cache_entry *e,
                                                     const struct visit *v)
{
	if ((v->flags & (TCP_SYN | TCP_FIN | TCP_RST)) != 0)
		return PUNT_FLOW_STATE;
	if (!fits(skb, v, e->mtu))
		return PUNT_TOO_BIG;
	if (must_wait(v))
		return PUNT_ORDER;
	return PUNT_NONE;
}

// A port entry carries only packets that the filter can clamp and report.
static __always_inline enum punt_reason check_reportable(const struct __sk_buff *skb, const struct visit *v, int mss,
                                                         __u32 mtu)
{
	if (mss == MSS_UNKNOWN)
		return PUNT_HEADER;
	if (!fits(skb, v, mtu))
		return PUNT_TOO_BIG;
	if (!can_report())
		return PUNT_BACKLOG;
	return PUNT_NONE;
}

// NULL: the flow has no entry of its own.
static __always_inline struct cache_entry *find_flow_entry(const struct visit *v)
{
	const struct cache_board *board = find_board();
	if (board == NULL || board->lanes[cache_lane_of(v->hash)].n_entries == 0)
		return NULL;
	return entry_at(find_place(&v->key, v->hash));
}

// Answers a struct cache_request in place.
static __always_inline void cache_answer(struct __sk_buff *skb)
{
	struct cache_board *board = find_board();
	__u16 format = 0;
	__u64 index = 0;
	if (board != NULL && LOAD(skb, offsetof(struct cache_request, format), &format) &&
	    LOAD(skb, offsetof(struct cache_request, index), &index)) {
		board->is_listening = false;
		const struct cache_report *r = &board->reports[(board->n_read + index) % CACHE_REPORTS];
		if (format == CACHE_REPORT_FORMAT && r->number == board->n_read + index + 1 &&
		    bpf_skb_store_bytes(skb, offsetof(struct cache_request, report), r, sizeof *r, 0) == 0)
			return;
	}
	bpf_skb_store_bytes(skb, offsetof(struct cache_request, format), &(__u16){ 0 }, sizeof format, 0);
}
