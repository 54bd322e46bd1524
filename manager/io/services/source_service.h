// Takes the link-local sources (common/model/objects/spreading.h) from the muxes when `mux.spread` is off, so that the
// agents stop trusting them. A connected mux first acknowledges the setting, so the agents accept its last packets.
#pragma once

#include "manager/io/service.h"

extern const struct service source_service_hooks;
