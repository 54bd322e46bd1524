// What a mux counts. Each worker writes its own, with plain stores; the control thread reads and sums over workers (relaxed: a value
// may be a moment old, never torn).
#pragma once

#include <stdint.h>

#include "common/model/counters/mux_counters.h"
#include "common/packet/drop.h"
#include "mux/core/tables/vip_slots.h"

#define MUX_WORKERS_MAX 16

struct mux_counters {
#define X(name, type, help) uint64_t name;
	MUX_PATH_COUNTERS(X)
#undef X
	uint64_t drops[DROP_REASON_COUNT];
};

struct vip_traffic {
	uint64_t packets; // encapsulated
	uint64_t bytes; // of the packets as they came, from the IP header on
};

// What the gate did not let in, for whatever reason: packets, and the bytes of them all.
struct vip_refused {
	uint64_t over_share; // above the VIP's fair share of an overloaded mux
	uint64_t over_limits; // above its own limits
	uint64_t denied; // by an endpoint's access list
	uint64_t bytes;
};

// Signs that a VIP's limits hit real clients (mux/core/path/limit_signs.h).
struct vip_limit_signs {
	uint64_t mid_stream; // dropped packets of open connections
	uint64_t syns; // all that the limits have judged
	uint64_t syns_retried; // retransmissions of dropped SYNs
	uint64_t syns_in_a_row; // dropped SYNs from the same client as the previous one
};

// Of all VIPs, by slot. What an endpoint's packet touches lies close together.
struct vip_counters {
	struct vip_traffic endpoints[VIP_SLOTS_MAX];
	struct vip_traffic snat[VIP_SLOTS_MAX];
	uint64_t icmp_errors_steered[VIP_SLOTS_MAX];
	struct vip_refused refused[VIP_SLOTS_MAX];
	struct vip_limit_signs limit_signs[VIP_SLOTS_MAX];
};

void mux_counters_add(struct mux_counters *sum, const struct mux_counters *c);

// Those of all workers, for whoever reads them: what counts is their sum.
struct vip_counts {
	uint32_t n;
	const struct vip_counters *workers[MUX_WORKERS_MAX];
};

// What was counted for one slot.
struct vip_sums {
	struct vip_traffic endpoints;
	struct vip_traffic snat;
	uint64_t icmp_errors_steered;
	struct vip_refused refused;
};

// The packets that came for the VIP, whether they were forwarded or refused.
static inline uint64_t vip_sums_offered(const struct vip_sums *s)
{
	const uint64_t n_refused = s->refused.over_share + s->refused.over_limits + s->refused.denied;
	return s->endpoints.packets + s->snat.packets + s->icmp_errors_steered + n_refused;
}

struct vip_sums vip_counts_sum(const struct vip_counts *c, uint32_t slot);
