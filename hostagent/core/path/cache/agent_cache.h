// The agent's part of the flow cache (common/bpf/cache/flow_cache.h). It concerns the ports that the filters reach
// (reach.h).
//
//   an endpoint at a DIP         has a port entry, by which the filters open flows and carry them (services.h)
//   such a plain flow            has a record in the kernel, which the worker reads (record_sync.h, kernel_only.h)
//   any other steady flow        gets an entry for each direction (special_flows.h)
//
// Threads: the worker of the host's shard.
#pragma once

#include "hostagent/core/path/cache/agent_punts.h"
#include "hostagent/core/path/cache/record_sync.h"
#include "hostagent/core/path/cache/services.h"

// Creates the agent's flow cache in a->cache, which the caller destroys. Returns false if out of memory.
NODISCARD bool agent_cache_create(struct agent *a, const struct cache_memory *memory);

// Revalidates all entries and reads the dirty records. Call it when the configuration or the capture has changed.
void agent_cache_review(struct agent *a);

// Does the cache's periodic work: reads dirty records, sweeps the entries and updates the cache's counters.
// Call it at the end of each loop iteration of the worker.
void agent_cache_update(struct agent *a);
