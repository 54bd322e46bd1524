// Each CPU notes the addresses of some packets, in which the mux looks for heavy sources.
#pragma once

#include "common/bpf/lib/cache.h"
#include "common/bpf/cache/mux_layout.h"

SHARED_MEMORY(cache_cpus, struct cache_cpu); // the loader sets the size

static __always_inline struct cache_cpu *find_cpu(void)
{
	if (!has_cache())
		return nullptr;
	return bpf_map_lookup_elem(&cache_cpus, &(__u32){ bpf_get_smp_processor_id() });
}

// Records a frame's addresses as a sample, by chance. The chance grows with the number of the frame's packets.
static __always_inline void sample_on_cpu(struct cache_cpu *cpu, const struct cache_key *of_flow, __u32 n_packets)
{
	cpu->random = cpu->random * 6364136223846793005ull + 1442695040888963407ull; // Knuth's MMIX
	if ((cpu->random >> 32) * cpu->sample_gap >> 32 >= n_packets)
		return;
	const __u32 number = cpu->n_samples;
	struct cache_sample *s = &cpu->samples[number % CACHE_SAMPLES];
	__builtin_memcpy(s->src, of_flow->src, sizeof s->src);
	__builtin_memcpy(s->dst, of_flow->dst, sizeof s->dst);
	s->check = cache_sample_check(s, number);
	cpu->n_samples = number + 1;
}

static __always_inline void sample_packet(const struct cache_key *of_flow, __u32 n_packets)
{
	struct cache_cpu *cpu = find_cpu();
	if (cpu != nullptr)
		sample_on_cpu(cpu, of_flow, n_packets);
}
