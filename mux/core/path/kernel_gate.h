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

// Makes the gate share its budgets with the filters, and gives them max_pps. It borrows `gate` and the memory that
// `memory` points to. `clock` reads CLOCK_MONOTONIC.
void kernel_gate_init(struct kernel_gate *k, struct gate *gate, const struct cache_memory *memory,
                      struct gate_clock clock);

// Changes max_pps for the gate and the filters. 0 removes the limit.
void kernel_gate_set_max_pps(struct kernel_gate *k, uint64_t max_pps);

// Gives the dry run's cache entry the limits of the VIP in this slot, if it needs any. Returns false if there is no
// room for them.
bool kernel_gate_put_limits(const struct kernel_gate *k, const struct mux_tables *t, uint32_t slot, bool is_service,
                            struct cache_dry_run *dry_run);

// Adds the filters' counts for a VIP to the worker's drops and limit signs, and to the gate's demand.
// `n_admitted` of the packets have passed all limits.
void kernel_gate_count(struct kernel_gate *k, struct mux_worker *w, const struct cache_traffic *traffic,
                       uint32_t n_admitted);

// Charges up to n of the worker's packets to max_pps, and returns how many it admits.
uint32_t kernel_gate_admit(struct kernel_gate *k, uint32_t n);

// Ends the gate's window in place of gate_end_window, and gives the filters the new fair shares. Returns the traffic
// that the filters have dropped above max_pps.
struct vip_traffic kernel_gate_end_window(struct kernel_gate *k, struct flow_cache *flows, struct mono_time now);
