// A server whose agent restarts answers no probes, so the mux avoids it. That server's filters still carry its
// connections, though, and so these stay with it. Only the kernel has this rule (docs/internals/flow-cache.md).
#pragma once

#include "mux/bpf/choice.h"

enum {
	REPEAT_MIN_MS = 100, // TCP repeats no segment sooner, except on duplicate ACKs, which show that the path works
	WAITER_IDLE_MS = 10000,
};

// Returns the ref of the DIP that had the flow, by its pin or by the earlier bucket table `table`, or 0.
static __always_inline __u32 find_earlier_dip(__u32 table, const struct flow_info *info, __u32 is_ip6)
{
	__u32 hint;
	const __u32 pinned = follow_pin(info, is_ip6, &hint);
	if (pinned != 0)
		return pinned;
	return ref_of_dip(table, owner_of(table, &info->key, (int)is_ip6) / 2);
}

// Returns true if a connection has given up on its server, now or recently. A client that repeats a segment shows that
// the server has really failed.
static __always_inline bool has_given_up(const struct cache_waiter *last, const struct cache_waiter *now)
{
	const __u32 idle_ms = now->seen_ms - last->seen_ms;
	if (last->tag != now->tag)
		return false;
	if (last->position == now->position && idle_ms >= REPEAT_MIN_MS)
		return true;
	return last->has_left && idle_ms < WAITER_IDLE_MS;
}

// Returns true if this connection belongs to the restarting server `awaited`, and should still go there.
// New connections, and those that have given up, go where the present table says.
SUBPROGRAM int stays_with_server(__u32 earlier_table, __u32 awaited, const struct flow_info *info, __u32 is_ip6)
{
	struct cache_control *control = find_control_block();
	if (info == nullptr || control == nullptr)
		return false;
	if (find_earlier_dip(earlier_table, info, is_ip6) != awaited)
		return false;
	struct cache_waiter *last = &control->waiters[(info->hash >> 40) % CACHE_WAITERS];
	struct cache_waiter now = { .tag = (__u32)info->hash,
		                        .position = info->seq + info->ack + info->total - info->header_bytes,
		                        .seen_ms = coarse_now_ns() / 1000000 };
	now.has_left = (info->flags & TCP_SYN) != 0 || has_given_up(last, &now);
	*last = now;
	return !now.has_left;
}
