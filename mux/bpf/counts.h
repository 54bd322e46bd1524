// Counts packets for an entry, usually in a cache line that only this CPU writes (common/cache/counters.h).
#pragma once

#include "common/bpf/cache.h"

// No filter interrupts another one, so a CPU's own counter needs no atomic instruction.
#define ADD_COUNT(ref, counter, n)               \
	do {                                         \
		if (((ref)&CACHE_PER_CPU) != 0)          \
			(counter) += (n);                    \
		else                                     \
			__sync_fetch_and_add(&(counter), n); \
	} while (0)

// `half` chooses the member of struct cache_counters.
static __always_inline union cache_cell *find_counters(__u32 ref, __u32 half)
{
	return (union cache_cell *)find_cell(cache_counters_cell(ref, bpf_get_smp_processor_id()) + half);
}

static __always_inline void count_forwarded(const struct cache_entry *e, __u32 n_packets, __u32 n_bytes,
                                            bool had_others, bool is_pinned)
{
	const __u32 ref = e->counters;
	union cache_cell *cell = find_counters(ref, 0);
	if (cell == NULL)
		return;
	ADD_COUNT(ref, cell->counts.packets, n_packets);
	ADD_COUNT(ref, cell->counts.bytes, n_bytes);
	if (had_others)
		ADD_COUNT(ref, cell->counts.with_history, n_packets);
	if (is_pinned)
		ADD_COUNT(ref, cell->counts.pinned, n_packets);
}

static __always_inline void count_denied(const struct cache_entry *e, __u32 n_packets, __u32 n_bytes)
{
	const __u32 ref = e->counters;
	union cache_cell *cell = find_counters(ref, 0);
	if (cell == NULL)
		return;
	ADD_COUNT(ref, cell->counts.denied, n_packets);
	ADD_COUNT(ref, cell->counts.denied_bytes, n_bytes);
}
