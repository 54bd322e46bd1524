// Works out the penalties and priorities that this mux's hellos carry. Pure. Cost: a pass over the slots per change.
#pragma once

#include "mux/core/segment/claims.h"

// Passes the claims' penalties and priorities to the election. Call it before each claims_follow.
void own_penalties_update(struct claims *c);
