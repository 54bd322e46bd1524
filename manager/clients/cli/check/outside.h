// Finds out whether outside clients fail, if `check` runs on one of the site's servers.
#pragma once

#include "manager/clients/cli/check/check.h"
#include "manager/clients/cli/shell/command.h"

// Sets c->outside_fault and c->outside_advice if the check runs on one of the site's servers and outside clients fail.
// Call it before the check's own connections, whose success ends a finding. cli->nodes must hold the muxes.
void outside_examine(const struct cli *cli, struct check *c);
