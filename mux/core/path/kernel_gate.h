// Extends a worker's gate to the packets that the filters of a shared uplink carry. They apply the VIPs' limits and
// max_pps by themselves. Under max_pps, the gate also learns their demand, and gives them its fair shares.
// Threads: the worker.
#pragma once

#include "common/bpf/cache/flow_cache.h"
#include "mux/core/overload/budgets.h"
#include "mux/core/path/gate.h"

struct kernel_gate {
	struct gate *gate;
	struct cache_budgets *budgets;
	const struct cache_cpu *cpus;
	uint32_t n_cpus;
	bool is_metering; // the filters' counts belong to the gate's present window
	struct vip_traffic over_max_pps; // of all CPUs, as last read
};

// It borrows `gate` and what `memory` points to. `clock` reads CLOCK_MONOTONIC.
void kernel_gate_init(struct kernel_gate *k, struct gate *gate, const struct cache_memory *memory,
                      struct gate_clock clock);

// Gives the trial's entry the limits of the VIP in this slot, if it needs any. False: there is no room.
bool kernel_gate_put_limits(const struct kernel_gate *k, const struct mux_tables *t, uint32_t slot, bool is_service,
                            struct cache_trial *trial);

// Counts the drops and signs of limits, and the demand.
void kernel_gate_count(struct kernel_gate *k, struct mux_worker *w, uint32_t slot, const struct cache_traffic *traffic);

// How many of the worker's n packets does max_pps admit?
uint32_t kernel_gate_admit(struct kernel_gate *k, uint32_t n);

// Takes the place of gate_end_window. Returns the packets that the filters have dropped above max_pps.
struct vip_traffic kernel_gate_end_window(struct kernel_gate *k, struct flow_cache *flows, struct mono_time now);
