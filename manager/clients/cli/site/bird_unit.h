// The distribution's bird.service, which `init` and `join` borrow if nobody has configured it.
//
// One drop-in points it at Ananta's file, and another starts it with the mux or the agent. BIRD's own configuration and
// the enablement of its unit never change, so removing the drop-ins restores the machine.
#pragma once

#include "manager/clients/cli/site/inputs.h"

struct bird_facts bird_unit_inspect(void);

// Returns true if this BIRD configuration does more than a distribution's sample. The function is pure.
bool bird_unit_is_configured(const char *text);

// Installs the drop-ins that make bird.service run for this role, and restarts BIRD. The role's configuration must
// exist. The call can be repeated.
NODISCARD int bird_unit_borrow(enum join_role role, struct error *err);
// Stops BIRD, removes Ananta's drop-ins and file, and starts BIRD again if its unit is enabled. The call can be
// repeated.
NODISCARD int bird_unit_give_back(enum join_role role, struct error *err);
