// A *special* flow is one that no port entry can carry, such as one of SNAT, or one whose client port the worker has
// changed. While it is steady, it gets an entry for each direction. conntrack/flows.h closes both before the flow
// changes its state or ends.
// Threads: the worker of the host's shard.
#pragma once

#include "hostagent/core/path/state/state.h"

// The trial of a CACHE_UNWRAP or CACHE_REPLY entry.
enum punt_reason special_flows_decide(const struct agent *a, struct cache_trial *t);
