// What a mux contributes to the flow cache (common/bpf/cache/flow_cache.h): a port entry for each port in
// use, and the counters of what the filters have carried. The entry of an endpoint has a copy of its bucket table, and
// the filters read the worker's own pins. A leased port and a port of a whole VIP have one DIP.
// Threads: the worker.
#pragma once

#include "common/model/explain.h"
#include "common/bpf/cache/flow_cache.h"
#include "mux/core/overload/samples.h"
#include "mux/core/path/gate.h"
#include "mux/core/punts.h"
#include "mux/core/tables/tables_pair.h"

struct mux_cache;

// It borrows its arguments. The worker keeps its pins in memory->pins, and from now on the gate keeps its dues in
// memory->budgets. `clock` reads CLOCK_MONOTONIC. NULL: out of memory.
struct mux_cache *mux_cache_create(const struct cache_memory *memory, struct mux_worker *w, struct samples *samples,
                                   struct gate *gate, struct gate_clock clock);
void mux_cache_destroy(struct mux_cache *c); // NULL is fine

struct flow_cache *mux_cache_flows(const struct mux_cache *c);

// From now on, the cache also counts there. It borrows `punts`.
void mux_cache_count_punts(struct mux_cache *c, struct mux_punts *punts);

// Calls flow_cache_on_frame for one packet, and counts its punt. It must follow mux_cache_count_punts.
void mux_cache_on_frame(struct mux_cache *c, uint8_t *frame, uint32_t n_bytes);

// Has the port of this packet an entry that holds for its client?
bool mux_cache_has(const struct mux_cache *c, const struct explain_query *q);

// These take the place of packet_budget_take and gate_end_window, so that max_pps includes the kernel's packets.
uint32_t mux_cache_admit(struct mux_cache *c, uint32_t n_packets);
void mux_cache_end_window(struct mux_cache *c, struct mono_time now);

// Ends a turn of the worker.
void mux_cache_update(struct mux_cache *c);

// The worker has the tables of this update.
void mux_cache_on_update(struct mux_cache *c, const struct tables_update *u);

// Anything may have changed. `store` and `avoided` are those of the tables, or NULL if only the capture is new.
void mux_cache_on_change(struct mux_cache *c, const struct store *store, const struct avoided *avoided);

// Only leases have changed.
void mux_cache_on_leases(struct mux_cache *c);
