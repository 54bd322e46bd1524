// The memory of the flow cache's cells (common/bpf/cache/cells.h). The kernel allocates a map at once, so the cells begin
// small, and gain a chunk whenever the worker asks for one. The worker sees all of them as one array.
// Threads: the control thread.
#pragma once

#include "common/bpf/cache/flow_cache.h"

struct bpf_object;

// Sets the cells of `m`, which has its number of sets. Both return false with the cause in errno.
bool cell_chunks_map(const struct bpf_object *object, struct cache_memory *m);

// Adds a chunk if the worker wants one. That waits for the kernel's RCU. After a failure, the cells grow no more.
bool cell_chunks_poll(const struct bpf_object *object, const struct cache_memory *m);

void cell_chunks_unmap(const struct cache_memory *m);
