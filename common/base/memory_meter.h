// Counts the memory that one piece of work takes through memory.h, and lets its owner refuse more.
//
// A refused allocation fails as if the machine were out of memory. A block counts with malloc's header, and a freed one
// counts against the meter of the thread that frees it. Threads: a meter serves one thread at a time.
#pragma once

#include <stddef.h>
#include <stdint.h>

#define MEMORY_METER_STEP_BYTES (256u << 10)
#define MEMORY_METER_SURPLUS_BYTES (16u << 20)

struct memory_meter {
	// May the work take this much in all? The meter asks in steps, and again after each refusal. It also asks
	// when the work needs much less than it was granted. The function must not allocate.
	bool (*may_take)(struct memory_meter *meter, size_t n_bytes);
	int64_t n_bytes; // below 0 if the work has freed older blocks
	int64_t n_granted_bytes;
};

// Makes `next` the calling thread's meter, and returns the previous one. NULL turns metering off.
struct memory_meter *memory_meter_swap(struct memory_meter *next);

// Sets whether the thread's allocations succeed even if its meter refuses them. Returns the previous value.
bool memory_meter_tolerate(bool tolerates);

// Allocates like malloc, for a library whose callers cannot handle a failure. The meter counts the block, but a refusal
// has no effect.
void *memory_tolerated(size_t n_bytes);

// Allocates a ring of `n` items without zeroing it, so that its pages stay untouched until it fills. No meter counts
// the ring, so the caller frees it with memory_ring_free.
void *memory_ring(size_t n, size_t size);
void memory_ring_free(void *ring);
