// Starts and stops a role's unit, and waits until the role serves. Errors carry the cause from systemd or the journal.
#pragma once

#include "manager/clients/cli/site/site.h"

// Enables the units of those roles in `roles` that have a configuration file.
NODISCARD int services_enable(unsigned roles, struct error *err);
NODISCARD int services_start(enum join_role role, struct error *err);
NODISCARD int services_restart(enum join_role role, struct error *err);
NODISCARD int services_reload(enum join_role role, struct error *err);
// Stops the role's program, and disables its unit.
NODISCARD int services_stop(enum join_role role, struct error *err);
// Waits up to `limit_ms` until the role serves. It gives up early if the program has restarted twice.
NODISCARD int services_wait(const struct site *s, enum join_role role, uint32_t limit_ms, struct error *err);
