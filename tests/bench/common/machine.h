// What a benchmark runs on, as read: its figures mean little without.
#pragma once

#include <stdint.h>

#include "common/base/simd.h"

#define MACHINE_CPU_BYTES 128

struct machine {
	char cpu[MACHINE_CPU_BYTES]; // the model, as /proc/cpuinfo has it
	double tsc_ghz; // of the time stamp counter, in which cycles are given
	double core_ghz; // of the core itself, by how long a chain of additions takes: less when somebody else uses it
};

// Takes some 20 ms.
void machine_read(struct machine *m);

// "cpu": .., "tsc_ghz": .., "core_ghz": ..: members of a JSON object.
void machine_print_json(const struct machine *m);

static inline void spin_pause(void)
{
#ifdef __x86_64__
	_mm_pause();
#else
	__asm__ volatile("yield");
#endif
}

// The CPU's counter, without waiting for anything.
static inline uint64_t ticks_now(void)
{
#ifdef __x86_64__
	return __builtin_ia32_rdtsc();
#else
	uint64_t now;
	__asm__ volatile("mrs %0, cntvct_el0" : "=r"(now));
	return now;
#endif
}

// The time stamp counter, when nothing before is under way any more, and nothing after has begun. What was just written is in the cache
// by then, not in the store buffer.
static inline uint64_t cycles_now(void)
{
#ifdef __x86_64__
	unsigned aux;
	_mm_mfence();
	_mm_lfence();
	uint64_t now = __builtin_ia32_rdtscp(&aux);
	_mm_lfence();
#else
	__asm__ volatile("dsb ish\n isb" : : : "memory");
	uint64_t now = ticks_now();
	__asm__ volatile("isb" : : : "memory");
#endif
	return now;
}
