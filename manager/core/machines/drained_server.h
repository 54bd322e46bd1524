// What `anantactl server drain` means for the managers of a pair, in which only one votes: a drained server leaves the
// vote to the other. The drain is stored, so any leader finishes that move (manager/raft/membership_plan.h). Pure.
#pragma once

#include "common/model/objects/store.h"

// Returns true if `server drain` has drained the mux of this name. A drain by `mux drain` does not count.
bool drained_server_is(const struct store *s, const char *name);

// Returns true if `server drain` has drained the server on which this manager runs.
bool drained_server_has_manager(const struct store *s, uint64_t id);

// Returns true if this manager would give up its vote if its server were drained.
bool drained_server_can_yield(const struct store *s, uint64_t id);
