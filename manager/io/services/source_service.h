// Narrows the agents' trust in the muxes' link-local sources (common/model/objects/spreading.h). A connected mux must
// first acknowledge the settings, which shows that no filter sends the packets that the agents will then drop.
//
//   `mux.spread` is off                   the mux loses the sources
//   the mux has replaced an older one     it gets `sends_max_ttl`
#pragma once

#include "manager/io/service.h"

extern const struct service source_service_hooks;
