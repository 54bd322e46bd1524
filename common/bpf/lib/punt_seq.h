// A filter stamps a punt sequence number on each packet of a flow that it punts to the worker. The stamp names the
// reason, and keeps the flow in order: its later packets are punted, too, until the worker has sent them all.
#pragma once

#include "common/bpf/lib/flow_info.h"

// The offset of the MAC address that the program does not need, and that the stamp replaces.
enum punt_seq_place {
	PUNT_SEQ_FROM_WIRE = offsetof(struct ethernet, src),
	PUNT_SEQ_FROM_MACHINE = offsetof(struct ethernet, dst),
};

// Returns true if the worker may still have an earlier packet of this flow, so that this one must be punted, too.
static __always_inline bool must_wait(const struct flow_info *info)
{
	const struct cache_control *control = find_control_block();
	if (control == nullptr)
		return true;
	if (__builtin_expect(control->short_tags[cache_lane_of(info->hash)] != (__u8)info->hash, true))
		return false;
	const volatile struct cache_lane *lane = &control->lanes[cache_lane_of(info->hash)];
	return lane->tag == (__u16)info->hash && lane->last != lane->done;
}

// Stamps the flow's next punt sequence number and the punt reason on a packet. `hash` is that of the flow info.
// The result means nothing, but a global function must have one.
__noinline int stamp_punt_seq(struct __sk_buff *skb, __u64 hash, enum punt_reason reason, enum punt_seq_place place)
{
	struct cache_control *control = find_control_block();
	if (control == nullptr)
		return 0;
	struct cache_lane *lane = &control->lanes[cache_lane_of(hash)];
	const struct punt_seq stamp = { .mark = PUNT_SEQ_MARK,
		                            .lane = cache_lane_of(hash),
		                            .has_reason = true,
		                            .reason = reason,
		                            .number = lane->last + 1 };
	lane->tag = (__u16)hash;
	control->short_tags[cache_lane_of(hash)] = (__u8)hash;
	lane->last = stamp.number;
	bpf_skb_store_bytes(skb, place, &stamp, sizeof stamp, 0);
	return 0;
}
