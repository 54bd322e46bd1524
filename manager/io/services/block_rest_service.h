// Ends the rests of freed blocks once every mux and host has acknowledged them (manager/core/networks/network_rules.h).
#pragma once

#include "manager/io/service.h"

extern const struct service block_rest_service_hooks;
