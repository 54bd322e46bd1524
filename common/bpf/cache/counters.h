// The counters of the flow cache's entries (struct cache_counters of layout.h).
//
// An entry has a line of counters for each CPU. With many CPUs and many entries, that would take too much memory, and
// too long to read. The quiet entries then have one line, which all CPUs share, and the busy ones keep theirs.
// Pure. Threads: one worker, beside the filters on any CPU.
#pragma once

#include "common/bpf/cache/cells.h"

#define COUNTERS_LINES_MAX 262144u // of all open entries that count per CPU
#define COUNTERS_BUSY_PACKETS 200u // in a sweep. With fewer, two CPUs hardly ever want a line at once

struct counters {
	struct cells *cells;
	uint32_t n_cpus;
	uint32_t n_per_cpu; // open entries
	uint64_t n_packets; // of all entries in the last sweep
};

// Should an entry count per CPU? `ref` names its counters, or is 0. It has had n_packets in the last sweep.
bool counters_want_per_cpu(const struct counters *c, uint32_t ref, uint64_t n_packets);

// Returns the value of an entry's `counters`. 0: there is no room.
uint32_t counters_allocate(struct counters *c, bool is_per_cpu);

// The entry has closed, and then no filter uses it any more. 0 is fine.
void counters_retire(struct counters *c, uint32_t ref);
void counters_free(struct counters *c, uint32_t ref);

void counters_prefetch(const struct counters *c, uint32_t ref);

// The sums of all CPUs.
struct cache_counters counters_read(const struct counters *c, uint32_t ref);

struct cache_counters counters_subtract(struct cache_counters now, const struct cache_counters *then);

// The packets that were forwarded or dropped.
uint64_t counters_offered(const struct cache_counters *n);
