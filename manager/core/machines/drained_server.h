// What `anantactl server drain` means for the managers of a pair, in which only one votes: a drained server leaves the
// vote to the other. The drain is stored, so any leader finishes that move (manager/raft/membership_plan.h). Pure.
#pragma once

#include "common/model/objects/store.h"

// Has `server drain` drained the mux of this name, and not only `mux drain`?
bool drained_server_is(const struct store *s, const char *name);

// The same for the server of a manager.
bool drained_server_has_manager(const struct store *s, uint64_t id);

// Would this manager give up its vote if its server were drained?
bool drained_server_can_yield(const struct store *s, uint64_t id);
