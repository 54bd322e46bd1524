#include "mux/core/overload/kernel_samples.h"

#include "common/base/hash.h"
#include "common/base/memory.h"

struct sample_reader {
	uint32_t n_samples; // of its CPU, at the last sweep
	uint32_t n_new;
};

bool kernel_samples_init(struct kernel_samples *k, struct cache_cpu *cpus, uint32_t n_cpus, uint64_t seed)
{
	*k = (struct kernel_samples){ cpus, n_cpus, .readers = memory_array(n_cpus, sizeof *k->readers) };
	for (uint32_t i = 0; i < n_cpus; i++)
		cpus[i].random = hash_mix64(seed + i);
	return k->readers != nullptr;
}

void kernel_samples_fini(struct kernel_samples *k)
{
	memory_free(k->readers);
}

// All CPUs have the same gap, so their numbers of samples show their shares of the packets.
static uint64_t begin_next_period(struct kernel_samples *k)
{
	uint64_t n_new = 0;
	for (uint32_t i = 0; i < k->n_cpus; i++) {
		struct sample_reader *r = &k->readers[i];
		r->n_new = __atomic_load_n(&k->cpus[i].n_samples, __ATOMIC_ACQUIRE) - r->n_samples;
		r->n_samples += r->n_new;
		n_new += r->n_new;
		__atomic_store_n(&k->cpus[i].sample_gap, (uint32_t)(k->n_packets / CACHE_SAMPLES), __ATOMIC_RELAXED);
	}
	return n_new;
}

// `age` counts back from the CPU's newest sample. False: it has been overwritten.
static bool read_sample(const struct kernel_samples *k, uint32_t cpu, uint64_t age, struct sample *ret_sample)
{
	const struct sample_reader *r = &k->readers[cpu];
	if (r->n_new > CACHE_SAMPLES)
		age = age * CACHE_SAMPLES / r->n_new;
	const uint32_t number = r->n_samples - 1 - (uint32_t)age;
	const struct cache_sample s = *(const volatile struct cache_sample *)&k->cpus[cpu].samples[number % CACHE_SAMPLES];
	memcpy(ret_sample->src.bytes, s.src, sizeof s.src);
	memcpy(ret_sample->dst.bytes, s.dst, sizeof s.dst);
	return s.check == cache_sample_check(&s, number);
}

void kernel_samples_collect(struct kernel_samples *k, struct samples *to)
{
	const uint64_t n_new = begin_next_period(k);
	const uint64_t n = n_new < CACHE_SAMPLES ? n_new : CACHE_SAMPLES;
	uint32_t cpu = 0;
	uint64_t n_before = 0; // the new samples of lower CPUs
	for (uint64_t i = 0; i < n; i++) {
		const uint64_t chosen = i * n_new / n;
		struct sample sample = { .n = k->n_packets / (n - i) };
		while (chosen >= n_before + k->readers[cpu].n_new)
			n_before += k->readers[cpu++].n_new;
		if (!read_sample(k, cpu, chosen - n_before, &sample))
			continue;
		samples_put_counted(to, &sample);
		k->n_packets -= sample.n;
	}
}
