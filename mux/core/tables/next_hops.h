// The MAC addresses of the next hops, from the worker that resolves them (common/packet/neighbor.h) to the others, which have tables of the same
// next hops in the same order and never ask for them.
//
// A next hop is one word, so that a reader sees it before or after a change and never in between; `version` says that there is something
// to read. Cost: one load a turn. Threads: one writes, any number read.
#pragma once

#include <stdatomic.h>

#include "common/packet/neighbor.h"

struct next_hops {
	_Alignas(64) _Atomic uint32_t version;
	_Atomic uint64_t macs[2][NEIGHBOR_MAX]; // of IPv4 and IPv6: the address below NEXT_HOP_KNOWN; 0: it is not used
};

// Says what changed since the last time, if anything did. False: nothing.
bool next_hops_publish(struct next_hops *h, const struct neighbor_table *neighbors,
                       const struct neighbor_table *neighbors6);

// `seen` is the reader's, 0 at first.
static inline bool next_hops_are_new(const struct next_hops *h, uint32_t seen)
{
	return atomic_load_explicit(&h->version, memory_order_acquire) != seen;
}

void next_hops_adopt(const struct next_hops *h, uint32_t *seen, struct neighbor_table *neighbors,
                     struct neighbor_table *neighbors6);
