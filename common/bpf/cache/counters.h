// The counters of the flow cache's entries (struct cache_counters of layout.h).
//
// An entry has a line of counters for each CPU. With many CPUs and many entries, that would take too much memory, and
// too long to read. The quiet entries then have one line, which all CPUs share, and the busy ones keep theirs.
// Pure. Threads: one worker, beside the filters on any CPU.
#pragma once

#include "common/bpf/cache/cache_arena.h"

#define COUNTERS_LINES_MAX 262144u // the most lines that all open entries with per-CPU counters may have
#define COUNTERS_BUSY_PACKETS 200u // per sweep. With fewer, two CPUs hardly ever want a line at once

struct counters {
	struct cache_arena *arena;
	uint32_t n_cpus;
	uint32_t n_per_cpu; // the number of open entries with per-CPU counters
	uint64_t n_packets; // the packets of all entries in the last sweep
};

// Returns true if an entry that has had `n_packets` in the last sweep should have per-CPU counters.
// `ref` names its present counters, or is 0.
bool counters_want_per_cpu(const struct counters *c, uint32_t ref, uint64_t n_packets);

// Allocates counters for an entry. Returns the value for the entry's `counters`, or 0 if there is no room.
uint32_t counters_allocate(struct counters *c, bool is_per_cpu);

// Stops counting a closed entry among those with per-CPU counters. `ref` may be 0.
void counters_retire(struct counters *c, uint32_t ref);
// Frees a closed entry's counters, once no filter uses them any more. `ref` may be 0.
void counters_free(struct counters *c, uint32_t ref);

void counters_prefetch(const struct counters *c, uint32_t ref);

// Returns an entry's counters, summed over all CPUs.
struct cache_counters counters_read(const struct counters *c, uint32_t ref);

struct cache_counters counters_subtract(struct cache_counters now, const struct cache_counters *then);

// Returns the number of packets that were forwarded or dropped.
uint64_t counters_offered(const struct cache_counters *n);
