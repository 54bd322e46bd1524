// What an agent contributes to the flow cache (common/cache/flow_cache.h). All of it concerns the machine's own port.
//
//   an endpoint of the machine   has a port entry, by which the filters open flows and carry them (services.h)
//   each packet of such a flow   is reported, and passes the stages here afterwards (reports.h)
//   a steady flow that goes on   gets an entry for each direction, which only counts
//
// The flow table remains the truth: conntrack/flows.h closes both entries before a flow changes its state or ends.
// Threads: the worker of the host's shard.
#pragma once

#include "hostagent/core/path/cache/agent_punts.h"
#include "hostagent/core/path/cache/reports.h"
#include "hostagent/core/path/cache/services.h"

// Sets a->cache, which the caller destroys. False: memory is short.
NODISCARD bool agent_cache_create(struct agent *a, const struct cache_memory *memory);

// Ends a turn of the worker.
void agent_cache_update(struct agent *a);
