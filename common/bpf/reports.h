// The ring in which the filters report packets that they have carried (common/cache/board.h).
#pragma once

#include "common/bpf/visit.h"

static __always_inline bool can_report(void)
{
	const volatile struct cache_board *board = find_board();
	return board != NULL && board->is_listening &&
	       board->n_reported - board->n_read < CACHE_REPORTS - CACHE_REPORTS_SPARE;
}

// After can_report. `p` is the packet as it leaves.
SUBPROGRAM int report(struct __sk_buff *skb, const struct packet *p, const struct visit *v, __u32 traits)
{
	struct cache_board *board = find_board();
	if (p == NULL || v == NULL || board == NULL)
		return 0;
	const __u64 before = fetch_and_increment(&board->n_reported);
	struct cache_report *r = &board->reports[before % CACHE_REPORTS];
	const struct shared_addr *addr = v->key.action == CACHE_REPLY ? &p->src : &p->dst;
	const bool may_answer = v->key.action == CACHE_REPLY && (p->protocol == IPPROTO_UDP || (v->flags & TCP_SYN) != 0);
	const bool is_timed = (traits & CACHE_OPENED) != 0 || may_answer;
	r->key = v->key;
	__builtin_memcpy(r->addr, addr, sizeof r->addr);
	r->ports = p->l4.src_port | (__u32)p->l4.dst_port << 16;
	r->n_packets = packets_of(skb, v);
	r->bytes = bytes_of(v, r->n_packets);
	r->time_ns = is_timed ? bpf_ktime_get_boot_ns() + board->boottime_offset_ns : 0;
	r->seq = v->seq;
	r->ack = v->ack;
	r->payload_bytes = v->total - v->header_bytes;
	r->l4_bytes = v->header_bytes - ip_bytes(p);
	r->tcp_flags = v->flags;
	r->traits = traits;
	return store_release(&r->number, before + 1);
}
