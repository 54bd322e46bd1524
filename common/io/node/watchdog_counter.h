// A thread's sign of life, in the memory that its program shares with the watchdog (watchdog_process.h).
// Threads: only the watched thread writes it.
#pragma once

#include <stdatomic.h>
#include <stdint.h>
#include <unistd.h>

struct watchdog_counter {
	_Atomic uint64_t n; // iterations of the thread's loop
	_Atomic int32_t thread_id; // 0: not known yet
	char padding[52]; // to a cache line, since each counter has another writer
};

// Records the calling thread as the one that increments this counter.
static inline void watchdog_counter_adopt(struct watchdog_counter *c)
{
	atomic_store_explicit(&c->thread_id, gettid(), memory_order_relaxed);
}

static inline void watchdog_counter_increment(struct watchdog_counter *c)
{
	const uint64_t n = atomic_load_explicit(&c->n, memory_order_relaxed);
	atomic_store_explicit(&c->n, n + 1, memory_order_relaxed);
}
