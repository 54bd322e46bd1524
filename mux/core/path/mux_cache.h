// What a mux contributes to the flow cache (common/bpf/cache/flow_cache.h): a port entry for each port in
// use, and the counters of what the filters have carried. The entry of an endpoint has a copy of its bucket table, and
// the filters read the worker's own pins. A range of leased ports has a copy of its leases, and a port of a whole VIP
// has one DIP. Address entries decide pings, fragments and packets to closed ports.
// Threads: the worker.
#pragma once

#include "common/model/explain.h"
#include "common/bpf/cache/flow_cache.h"
#include "mux/core/overload/samples.h"
#include "mux/core/path/gate.h"
#include "mux/core/punts.h"
#include "mux/core/tables/tables_pair.h"

struct mux_cache;

// Creates the mux's flow cache, and borrows its arguments. The worker keeps its pins in memory->pins, and from now on
// the gate keeps its dues in memory->budgets. `clock` reads CLOCK_MONOTONIC. Returns NULL if out of memory.
struct mux_cache *mux_cache_create(const struct cache_memory *memory, struct mux_worker *w, struct samples *samples,
                                   struct gate *gate, struct gate_clock clock);
// Frees the cache. Accepts NULL.
void mux_cache_destroy(struct mux_cache *c);

struct flow_cache *mux_cache_flows(const struct mux_cache *c);

// Makes the cache also count in `punts`, which it borrows.
void mux_cache_count_punts(struct mux_cache *c, struct mux_punts *punts);

// Calls flow_cache_on_frame for one packet, and counts its punt. It must follow mux_cache_count_punts.
void mux_cache_on_frame(struct mux_cache *c, uint8_t *frame, uint32_t n_bytes);

// Returns true if the query's destination port has a cache entry, and its client is not on the punt list.
bool mux_cache_has(const struct mux_cache *c, const struct explain_query *q);

// Returns how many of the worker's packets max_pps admits. It replaces packet_budget_take, so that max_pps includes the
// kernel's packets.
uint32_t mux_cache_admit(struct mux_cache *c, uint32_t n_packets);
// Ends the gate's window, and counts the filters' drops above max_pps. It replaces gate_end_window, so that max_pps
// includes the kernel's packets.
void mux_cache_end_window(struct mux_cache *c, struct mono_time now);

// Changes max_pps for the gate and the filters. 0 removes the limit.
void mux_cache_set_max_pps(struct mux_cache *c, uint64_t max_pps);

// Shows the filters the gateways and whether there are pins, advances the sweep, and updates the samples and counters.
// The worker calls it at the end of each loop iteration.
void mux_cache_update(struct mux_cache *c);

// Revalidates the entries that an update may affect. Call it once the worker has that update's tables.
void mux_cache_on_update(struct mux_cache *c, const struct tables_update *u);

// Revalidates all entries. `store` and `avoided` are those of the tables, or NULL if only the capture is new.
void mux_cache_on_change(struct mux_cache *c, const struct store *store, const struct avoided *avoided);

// Revalidates the entries of leased ports, after only leases have changed.
void mux_cache_on_leases(struct mux_cache *c);
