// Whether the site needs a mux that was taken out of service, because the muxes that were to replace it are lost.
// Pure. Cost: a pass over the muxes.
#pragma once

#include "mux/core/health/avoidance.h"
#include "mux/core/segment/segment.h"

// Returns true if another mux is lost, and none is known to serve. It learns that from the hellos of the two segments.
// Without segment VIPs it uses the probes, which cover only muxes that run on a host. With `was_due`, it stays true
// until another mux serves, since the operator may remove the lost one first.
bool last_resort_is_due(const struct segment segments[2], const struct avoidance *avoidance, const struct store *store,
                        bool was_due);
