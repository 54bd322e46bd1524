// The memory of the flow cache's arena (common/bpf/cache/cache_arena.h). The kernel allocates a map at once, so the
// arena begins small, and gains a chunk whenever the worker asks for one. The worker sees all its slots as one array.
// Threads: the control thread.
#pragma once

#include "common/bpf/cache/flow_cache.h"

struct bpf_object;

// Maps the arena's first slots into `m`, and reserves addresses for its chunks. `m` must already have its number of
// sets. Returns false and sets errno on failure.
bool arena_chunks_map(const struct bpf_object *object, struct cache_memory *m);

// Adds a chunk to the arena if the worker wants one. Adding it waits for the kernel's RCU.
// Returns false and sets errno on failure, after which the arena grows no more.
bool arena_chunks_poll(const struct bpf_object *object, const struct cache_memory *m);

void arena_chunks_unmap(const struct cache_memory *m);
