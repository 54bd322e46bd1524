// How many flows each local DIP has: in all, evictable ones (flow_state.h), and load-balanced ones.
//
// The load-balanced ones that are not over are what is left of a DIP that is drained, and exact, because a VM may be switched off when its DIP says 0.
// The others are what quotas are about, and who has to make room when the table is full (flows.h). All are counted where flows
// begin, turn and end, and once over the table when that was attached to. A flow counts for as long as it is remembered, so a TCP
// connection that both sides closed still does for two minutes, and then in n_over, too.
// Capacity: DIP_FLOWS_SLOTS DIPs that have flows at one time; of those beyond none is counted.
// Threads: one writer; dip_flows_read and dip_flows_read_open from any, each value whole.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "common/base/bytes.h"
#include "common/packet/addr_ref.h"

#define DIP_FLOWS_SLOTS 4096u
#define DIP_FLOWS_NO_PLACE DIP_FLOWS_SLOTS

// By place, which a DIP has for as long as it has flows: by hash. The last one is nobody's, and stays 0.
struct dip_flows {
	uint64_t slots[DIP_FLOWS_SLOTS]; // DIP << 32 | its load-balanced flows; 0: never used
	uint32_t n_flows[DIP_FLOWS_SLOTS + 1]; // 0: the place may get another DIP
	uint32_t n_evictable[DIP_FLOWS_SLOTS + 1];
	uint32_t n_over[DIP_FLOWS_SLOTS + 1]; // load-balanced, and closed or reset
	uint32_t n_evictable_all;
};

static inline uint32_t dip_flows_start(struct addr_ref dip)
{
	return (uint32_t)((dip.value * 0x9e3779b97f4a7c15ULL) >> 32) % DIP_FLOWS_SLOTS;
}

// The same when the DIP is not in its first place.
uint32_t dip_flows_place_elsewhere(struct dip_flows *f, struct addr_ref dip);

// The place of the DIP, which gets one if it has none; DIP_FLOWS_NO_PLACE: all are taken.
static inline uint32_t dip_flows_place(struct dip_flows *f, struct addr_ref dip)
{
	uint32_t at = dip_flows_start(dip);
	return __builtin_expect(f->slots[at] >> 32 == dip.value, 1) ? at : dip_flows_place_elsewhere(f, dip);
}

static inline void dip_flows_add(struct dip_flows *f, struct addr_ref dip, bool is_balanced, bool is_evictable)
{
	uint32_t at = dip_flows_place(f, dip);
	if (__builtin_expect(at == DIP_FLOWS_NO_PLACE, 0))
		return;
	__atomic_store_n(&f->slots[at], f->slots[at] + is_balanced, __ATOMIC_RELAXED);
	f->n_flows[at]++;
	f->n_evictable[at] += is_evictable;
	f->n_evictable_all += is_evictable;
}

// Nothing goes below 0: a DIP may have got its place after some of its flows had begun.
static inline void dip_flows_take(struct dip_flows *f, struct addr_ref dip, bool is_balanced, bool is_evictable)
{
	uint32_t at = dip_flows_place(f, dip);
	if (__builtin_expect(f->n_flows[at] == 0, 0))
		return;
	f->n_flows[at]--;
	if (is_evictable && f->n_evictable[at] > 0) {
		f->n_evictable[at]--;
		f->n_evictable_all--;
	}
	if (is_balanced && (uint32_t)f->slots[at] > 0) // dip_flows_read_open must see n_over fall first
		__atomic_store_n(&f->slots[at], f->slots[at] - 1, __ATOMIC_RELEASE);
}

// A flow became evictable, or is no longer.
static inline void dip_flows_turn(struct dip_flows *f, struct addr_ref dip, bool is_evictable)
{
	uint32_t at = dip_flows_place(f, dip);
	if (is_evictable && f->n_flows[at] > 0) {
		f->n_evictable[at]++;
		f->n_evictable_all++;
	} else if (!is_evictable && f->n_evictable[at] > 0) {
		f->n_evictable[at]--;
		f->n_evictable_all--;
	}
}

// A load-balanced flow is over; or it goes on after all, or is about to be taken.
void dip_flows_turn_over(struct dip_flows *f, struct addr_ref dip, bool is_over);

// The place with the highest number in n_flows or n_evictable; DIP_FLOWS_NO_PLACE: all are 0.
uint32_t dip_flows_most(const uint32_t *numbers);

static inline struct addr_ref dip_flows_dip_at(const struct dip_flows *f, uint32_t at)
{
	return (struct addr_ref){ (uint32_t)(f->slots[at] >> 32) };
}

// Of the writer: how many flows of any kind has the DIP?
uint32_t dip_flows_count(const struct dip_flows *f, struct addr_ref dip);

static inline bool dip_flows_has_any(const struct dip_flows *f, struct addr_ref dip)
{
	return f->slots[dip_flows_start(dip)] != 0 && dip_flows_count(f, dip) > 0;
}

// The load-balanced ones of a DIP.
uint32_t dip_flows_read(const struct dip_flows *f, struct addr_ref dip);
uint32_t dip_flows_read_open(const struct dip_flows *f, struct addr_ref dip); // without those that are over
