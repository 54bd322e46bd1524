// Takes the muxes' link-local sources (common/model/objects/spreading.h) away when `mux.spread` is off. A connected mux
// must first acknowledge the settings, which shows that no filter sends the packets that the agents will then drop.
#pragma once

#include "manager/io/service.h"

extern const struct service source_service_hooks;
