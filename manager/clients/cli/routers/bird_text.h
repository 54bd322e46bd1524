// A router's complete bird.conf.
#pragma once

#include <stdio.h>

#include "manager/clients/cli/routers/router.h"

// Writes the router's bird.conf to `out`. The router must have passed router_check.
void router_write_bird(const struct router *r, FILE *out);
