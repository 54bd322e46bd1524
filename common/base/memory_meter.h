// Counts the memory that one piece of work takes through memory.h, and lets its owner refuse more.
//
// A refused allocation fails as if the machine were out of memory. A block counts with malloc's header, and a freed one
// counts against the meter of the thread that frees it. Threads: a meter serves one thread at a time.
#pragma once

#include <stdbool.h>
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

// Meters this thread from now on, or no longer for NULL. Returns the meter that it had.
struct memory_meter *memory_meter_swap(struct memory_meter *next);

// While this is set, the thread's allocations succeed even if its meter refuses them. Returns the previous value.
bool memory_meter_tolerate(bool tolerates);

// malloc for a library whose callers cannot handle a failure. The meter counts the block, and a refusal has no effect.
void *memory_tolerated(size_t n_bytes);

// For a ring whose pages stay untouched until it fills. No meter counts it, so it has its own function to free it.
// The ring is not zeroed.
void *memory_ring(size_t n, size_t size);
void memory_ring_free(void *ring);
