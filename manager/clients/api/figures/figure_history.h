// The last hour of the figures that the console's charts draw. A gateway owns it, and it is empty after a restart.
//
// The sampler adds one value to each series in a round. A series begins with its first value above 0, and ends an hour
// after its last one. Full: no series begins. DIPs get no room first, then VIPs and hosts, and a tenant gets a quarter.
// Threads: one sampler, and any number of readers. Time is an argument.
#pragma once

#include "common/base/error.h"
#include "common/base/text.h"
#include "common/model/dip_traffic.h"

#define FIGURES_STEP_MS 10000
#define FIGURES_KEPT 360
#define FIGURES_SERIES_MAX 12288 // of 1.5 KiB each
#define FIGURES_COUNTERS 5 // of one source

enum figure_scope {
	FIGURES_OF_SITE,
	FIGURES_OF_MUX,
	FIGURES_OF_HOST,
	FIGURES_OF_TENANT,
	FIGURES_OF_VIP,
	FIGURES_OF_DIP
};

enum figure {
	FIGURE_BITS,
	FIGURE_PACKETS,
	FIGURE_DROPS,
	FIGURE_FLOWS,
	FIGURE_IN,
	FIGURE_OUT,
	FIGURE_BEGUN,
	FIGURE_FAILED,
	FIGURE_OUTBOUND,
	FIGURE_LEASED,
	FIGURES
};

// The tenant is part of a VIP's key, so the next holder of an address does not get its past.
struct figure_key {
	enum figure_scope scope;
	char name[NAME_BYTES]; // of the node or the tenant
	struct traffic_key row; // a VIP has only its address, and an endpoint's sum has no DIP
	enum figure figure;
};

struct figure_series {
	struct figure_key key; // first
	float values[FIGURES_KEPT]; // oldest first; NAN: not known
};

struct figure_selection {
	uint32_t n_values; // of each series
	uint64_t last_ms; // when the last value was sampled
	bool is_complete; // nothing of the last hour was left out for lack of room
	float zeroes[FIGURES_KEPT]; // the values of a tenant, VIP or DIP that has no series
	uint32_t n;
	struct figure_series *items; // ascending by key; for memory_free
};

// Creates an empty history. Returns NULL if out of memory.
struct figure_history *figure_history_create(void);
// Frees the history. Accepts NULL.
void figure_history_destroy(struct figure_history *h);

// ---- the sampler ----

// Begins a round of sampling, and removes the series that have expired. At most one round may begin in each step of the
// clock (FIGURES_STEP_MS).
void figure_history_begin(struct figure_history *h, uint64_t now_ms);

// Turns the counters of the source `id` into rates per second. Returns false if the source has no earlier reading. With
// `is_from_zero`, a source without such a reading is assumed to have started counting since the last round.
bool figure_history_rate(struct figure_history *h, uint64_t id, const uint64_t counts[FIGURES_COUNTERS],
                         bool is_from_zero, float ret_rates[FIGURES_COUNTERS]);

// Adds `value` to the series' value for this round. For FIGURE_LEASED, it replaces the value instead.
void figure_history_add(struct figure_history *h, const struct figure_key *key, float value);

// Ends the round, and makes it visible to readers. Without `has_all_hosts`, the round's sums for tenants, VIPs and DIPs
// count as unknown.
void figure_history_end(struct figure_history *h, bool has_all_hosts);

// ---- readers ----

// Copies the first `n_max` series for which `is_wanted` returns true. Returns ERR_NO_MEMORY if out of memory.
NODISCARD int figure_history_select(struct figure_history *h,
                                    bool (*is_wanted)(const struct figure_key *, const void *), const void *user,
                                    uint32_t n_max, struct figure_selection *ret_selection);
