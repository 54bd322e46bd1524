// A router's complete frr.conf.
#pragma once

#include <stdio.h>

#include "manager/clients/cli/routers/router.h"

// Writes the router's frr.conf to `out`. The router must have passed router_check.
void router_write_frr(const struct router *r, FILE *out);
