// Counts packets for an entry, usually in a cache line that only this CPU writes (common/bpf/cache/counters.h).
#pragma once

#include "common/bpf/lib/cache.h"

// Adds `n` to one of an entry's counters. A CPU's own counter needs no atomic instruction. Only a real-time kernel lets
// one filter interrupt another one, and may then lose a count.
#define ADD_COUNT(ref, counter, n)      \
	do {                                \
		if (((ref)&CACHE_PER_CPU) != 0) \
			(counter) += (n);           \
		else                            \
			ATOMIC_ADD(&(counter), n);  \
	} while (0)

// Returns one of the two arena slots of the counters that this CPU writes. `half` chooses the member of struct
// cache_counters.
static __always_inline union arena_slot *find_counters(__u32 ref, __u32 half)
{
	return (union arena_slot *)find_arena_slot(cache_counters_slot(ref, bpf_get_smp_processor_id()) + half);
}

static __always_inline void count_forwarded(__u32 ref, __u32 n_packets, __u32 n_bytes, bool had_others, bool is_pinned)
{
	union arena_slot *slot = find_counters(ref, 0);
	if (slot == nullptr)
		return;
	ADD_COUNT(ref, slot->counts.packets, n_packets);
	ADD_COUNT(ref, slot->counts.bytes, n_bytes);
	if (had_others)
		ADD_COUNT(ref, slot->counts.with_history, n_packets);
	if (is_pinned)
		ADD_COUNT(ref, slot->counts.pinned, n_packets);
}

static __always_inline void count_denied(const struct cache_entry *e, __u32 n_packets, __u32 n_bytes)
{
	const __u32 ref = e->counters;
	union arena_slot *slot = find_counters(ref, 0);
	if (slot == nullptr)
		return;
	ADD_COUNT(ref, slot->counts.denied, n_packets);
	ADD_COUNT(ref, slot->counts.denied_bytes, n_bytes);
}

// Counts packets that an entry's port map has dropped.
static __always_inline void count_refused(__u32 ref, __u32 n_packets, __u32 n_bytes, bool is_unleased, bool is_later)
{
	union arena_slot *slot = find_counters(ref, 0);
	if (slot == nullptr)
		return;
	ADD_COUNT(ref, slot->counts.denied, n_packets);
	ADD_COUNT(ref, slot->counts.bytes, n_bytes);
	if (is_later)
		ADD_COUNT(ref, slot->counts.later_fragments, n_packets);
	else if (is_unleased)
		ADD_COUNT(ref, slot->counts.unleased, n_packets);
}

// Adds packets to the count `which`, an enum cache_limit_count, and dropped bytes to `denied_bytes`.
// The result means nothing, but a global function must have one.
__noinline int count_of_limits(__u32 ref, __u32 which, __u32 n_packets, __u32 n_dropped_bytes)
{
	union arena_slot *first = find_counters(ref, 0);
	union arena_slot *second = find_counters(ref, 1);
	if (first == nullptr || second == nullptr)
		return 0;
	ADD_COUNT(ref, second->of_limits[which % CACHE_LIMIT_COUNTS], n_packets);
	ADD_COUNT(ref, first->counts.denied_bytes, n_dropped_bytes);
	return 0;
}
