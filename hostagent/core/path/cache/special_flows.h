// A *special* flow is one that no port entry can carry, such as one of SNAT, or one whose client port the worker has
// changed. While it is steady, it gets an entry for each direction. conntrack/flows.h closes both before the flow
// changes its state or ends.
// Threads: the worker of the host's shard.
#pragma once

#include "hostagent/core/path/state/state.h"

// Performs the dry run for a CACHE_UNWRAP or CACHE_REPLY entry, and fills in that entry. Returns the reason why the
// flow can have none, or PUNT_NONE.
enum punt_reason special_flows_decide(const struct agent *a, struct cache_dry_run *t);
