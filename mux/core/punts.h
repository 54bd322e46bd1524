// The punts of a mux on a shared uplink (common/bpf/cache/punt.h), in total and for each VIP.
//
// Memory: 512 bytes for each VIP that has had packets, and as much again if its slot had another VIP before. The other
// pages are never written.
// Threads: the only worker counts with plain stores (path/mux_cache.h). The control thread calls these functions.
#pragma once

#include "common/bpf/cache/punt_counts.h"
#include "mux/core/tables/vip_slots.h"

struct mux_punts {
	enum punt_reason of_all; // why the mux has no cache; PUNT_NONE: it has one, and the worker counts
	struct punt_counts total; // without the kernel's share, which struct mux_counters has
	struct punt_counts vips[VIP_SLOTS_MAX];
	struct punt_counts bases[VIP_SLOTS_MAX]; // what earlier VIPs of the slot had counted
};

// Restarts a slot's counts from 0, because the slot now belongs to another VIP.
void mux_punts_begin_vip(struct mux_punts *p, uint32_t slot);

// Returns the punt counts of the whole mux. Without a cache, all its `n_received` packets have the same reason.
struct punt_counts mux_punts_total(const struct mux_punts *p, uint64_t n_received);
// Returns the punt counts of the VIP in this slot. Without a cache, all its `n_received` packets have the same reason.
struct punt_counts mux_punts_of_vip(const struct mux_punts *p, uint32_t slot, uint64_t n_received);
