// In front of the pipeline: which packets for VIPs may enter at all. Nothing expensive has been done for them yet.
//
//   access lists --> the VIP's limits --> while the mux is overloaded: the VIP's fair share --> pipeline
//
// While no VIP has limits or lists and the mux is not overloaded, there is nothing to ask, which costs a branch for all that a turn of
// the worker found (gate_is_open). With VIPs with a policy, packets of the others cost a glance at one byte.
// Overload: the gate counts what comes for each VIP, and after each window shares what the mux can do (overload.h) among those that
// asked for it (fair_share.h). Each gets a rate and not a probability: who stays below its share loses nothing, even when others
// change what they do, and of who is above, every packet has the same chance. What is for no VIP is one of them, of weight 1.
// The packets that the mux relays to members (relay.h) are another one.
// The node's own traffic never comes here (own_first.h).
// Memory: 4.2 MB for VIP_SLOTS_MAX, of which only what VIPs use is ever touched.
// Several workers have a gate each. A VIP's limits hold for all of them together; a fair share is one of what a worker can do.
// Threads: a gate belongs to one worker, but for the dues of limits. The control thread reads single words.
#pragma once

#include "common/base/allowance.h"
#include "mux/core/overload/fair_share.h"
#include "mux/core/overload/overload.h"
#include "mux/core/path/limit_signs.h"
#include "mux/core/path/pipeline.h"

#define GATE_RELAY (VIP_SLOTS_MAX + 1) // the meter of relayed packets. VIP_SLOTS_MAX is that of what is for no VIP
#define GATE_METERS (GATE_RELAY + 1)

struct vip_meter { // times as allowance.h has them
	uint64_t share_due; // UINT64_MAX: it is among the dues that the gate shares with filters
	uint64_t share_price; // 0: all may enter
	uint32_t window; // that the next is of
	uint32_t n; // packets that came
	uint32_t weight;
	uint32_t reserved;
};

struct gate_clock {
	uint64_t (*read_ns)(const void *user);
	const void *user;
};

struct gate {
	struct overload overload;
	struct overload_window seen; // since window_begun
	struct mono_time window_begun;
	uint32_t window; // its number, from 1
	uint64_t level; // of shares: packets a second for a weight of 1, as fair_share.h has it
	uint32_t n_active; // meters that counted something in this window
	uint32_t active[GATE_METERS];
	struct fair_demand demands[GATE_METERS];
	struct vip_meter meters[GATE_METERS];
	struct vip_dues *dues; // by slot: of this gate, or of the one that it shares limits with
	struct vip_dues own_dues[GATE_METERS];
	struct seen_syns *syns; // its own, or those that it shares with filters
	struct seen_syns own_syns;
	// Only with filters (kernel_gate.h). By the older time of its turn, the worker would lose every race for a due.
	struct gate_clock clock;
	uint64_t clock_offset_ns; // by which it is ahead of the filters' clock
};

// `g` is zeroed. max_pps 0: no limit.
void gate_init(struct gate *g, uint64_t max_pps, struct mono_time now);

// What VIPs may have at all is counted together with `other`, which is another worker's and lives as long.
void gate_share_limits(struct gate *g, struct gate *other);

static inline bool gate_is_policing(const struct gate *g)
{
	return g->overload.state == OVERLOAD_POLICED;
}

// Is there nothing to ask, of whatever packet?
static inline bool gate_is_open(const struct gate *g, const struct mux_tables *t)
{
	return g->overload.state == OVERLOAD_NONE && t->vip_policies->n_with_policy == 0;
}

// May this frame enter? DROP_NONE, or why not: then it is counted, for the VIP too.
enum drop_reason gate_ask(struct gate *g, struct mux_worker *w, const struct mux_tables *t, const uint8_t *frame,
                          uint32_t len);

// The list that a TCP or UDP packet meets; NULL: there is none. With protocol 0, it is that of the VIP's VM.
const struct access_list *gate_find_list(const struct mux_tables *t, const struct parsed *p);

// NULL: the VIP of this slot has none.
static inline const struct policy_limits *gate_find_limits(const struct mux_tables *t, uint32_t slot)
{
	const uint32_t idx = t->vip_policies->vips[slot].limits_idx;
	return idx != 0 ? &t->vip_policies->limits[idx] : NULL;
}

// ---- the steps of gate_ask, for the burst path ----

// The VIP of this slot has limits.
enum drop_reason gate_ask_limits(struct gate *g, struct mux_worker *w, const struct mux_tables *t, const uint8_t *frame,
                                 const struct parsed *p, uint32_t slot);

void gate_enter_window(struct gate *g, struct vip_meter *m, uint32_t slot, uint32_t weight);

// Only for a gate with a clock.
uint64_t gate_read_clock(const struct gate *g);
enum drop_reason gate_ask_share_beside_filters(struct gate *g, uint32_t slot);

static inline enum drop_reason gate_ask_share(struct gate *g, const struct vip_policies *vip_policies, uint32_t slot,
                                              uint64_t now)
{
	struct vip_meter *m = &g->meters[slot];
	if (__builtin_expect(m->window != g->window, 0))
		gate_enter_window(g, m, slot, slot < VIP_SLOTS_MAX ? vip_policies->vips[slot].weight : 1);
	m->n++;
	if (m->share_price == 0 || allowance_take(&m->share_due, m->share_price, now, allowance_time(FAIR_SHARE_BURST_US)))
		return DROP_NONE;
	if (__builtin_expect(m->share_due == UINT64_MAX, 0))
		return gate_ask_share_beside_filters(g, slot);
	return DROP_OVER_FAIR_SHARE;
}

// Counts a refused frame, and returns `reason`.
enum drop_reason gate_refuse(struct mux_worker *w, uint32_t slot, uint32_t len, enum drop_reason reason);

// ---- windows ----

static inline bool gate_is_window_over(const struct gate *g, struct mono_time now)
{
	return mono_elapsed_us(g->window_begun, now) >= OVERLOAD_WINDOW_US;
}

// Ends the window, for which the caller has filled `seen` but for elapsed_us.
void gate_end_window(struct gate *g, struct mono_time now);

// What a VIP of this weight may have now, packets a second; 0: all that comes.
uint64_t gate_share_pps(const struct gate *g, uint32_t weight);
