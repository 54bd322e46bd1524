// A filter stamps a punt sequence number on each packet of a flow that it punts to the worker. The stamp names the
// reason, and keeps the flow in order: its later packets are punted, too, until the worker has sent them all.
#pragma once

#include "common/bpf/lib/visit.h"

// The offset of the MAC address that the program does not need, and that the stamp replaces.
enum ticket_place {
	TICKET_FROM_WIRE = offsetof(struct ethernet, src),
	TICKET_FROM_MACHINE = offsetof(struct ethernet, dst),
};

// Returns true if the worker may still have an earlier packet of this flow, so that this one must be punted, too.
static __always_inline bool must_wait(const struct visit *v)
{
	const struct cache_board *board = find_board();
	if (board == NULL)
		return true;
	if (__builtin_expect(board->short_tags[cache_lane_of(v->hash)] != (__u8)v->hash, true))
		return false;
	const volatile struct cache_lane *lane = &board->lanes[cache_lane_of(v->hash)];
	return lane->tag == (__u16)v->hash && lane->last != lane->done;
}

// Stamps the flow's next punt sequence number and the punt reason on a packet. `hash` is that of the flow info.
// The result means nothing, but a global function must have one.
__noinline int give_ticket(struct __sk_buff *skb, __u64 hash, enum punt_reason reason, enum ticket_place place)
{
	struct cache_board *board = find_board();
	if (board == NULL)
		return 0;
	struct cache_lane *lane = &board->lanes[cache_lane_of(hash)];
	const struct cache_ticket ticket = { .mark = CACHE_TICKET_MARK,
		                                 .lane = cache_lane_of(hash),
		                                 .has_reason = true,
		                                 .reason = reason,
		                                 .number = lane->last + 1 };
	lane->tag = (__u16)hash;
	board->short_tags[cache_lane_of(hash)] = (__u8)hash;
	lane->last = ticket.number;
	bpf_skb_store_bytes(skb, place, &ticket, sizeof ticket, 0);
	return 0;
}
