// Passes on the samples that the filters have taken on each CPU (mux/bpf/samples.h), and sets their rate.
// Cost: at most CACHE_SAMPLES samples a sweep, whatever the number of packets. Threads: the worker.
#pragma once

#include "common/bpf/cache/mux_layout.h"
#include "mux/core/overload/samples.h"

struct kernel_samples {
	struct cache_cpu *cpus;
	uint32_t n_cpus;
	uint64_t n_packets; // for which no sample stands yet. The caller adds those that the filters have counted
	struct sample_reader *readers; // by CPU
};

// Sets up a reader for each CPU, and seeds the filters' PRNGs. It borrows `cpus`. Returns false if out of memory.
bool kernel_samples_init(struct kernel_samples *k, struct cache_cpu *cpus, uint32_t n_cpus, uint64_t seed);
void kernel_samples_fini(struct kernel_samples *k);

// Moves the filters' new samples to `to`, and begins the next sampling period. Call it after each sweep.
void kernel_samples_collect(struct kernel_samples *k, struct samples *to);
