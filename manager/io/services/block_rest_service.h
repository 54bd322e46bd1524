// Proposes, once a second, what has waited for the acknowledgements of muxes and hosts: the end of freed blocks' rests
// (manager/core/networks/network_rules.h), and the steps of locators (locator_plan.h).
#pragma once

#include "manager/io/service.h"

extern const struct service block_rest_service_hooks;
