// The distribution's bird.service, which `init` and `join` borrow if nobody has configured it.
//
// One drop-in points it at Ananta's file, and another starts it with the mux or the agent. BIRD's own configuration and
// the enablement of its unit never change, so removing the drop-ins restores the machine.
#pragma once

#include "manager/clients/cli/site/inputs.h"

struct bird_facts bird_unit_inspect(void);

// Does this configuration of BIRD do more than a distribution's sample? Pure.
bool bird_unit_is_configured(const char *text);

// The role's configuration must exist. Both can be repeated.
NODISCARD int bird_unit_borrow(enum join_role role, struct error *err);
NODISCARD int bird_unit_give_back(enum join_role role, struct error *err);

// Returns the number of established sessions. *why describes one that is down, or that lacks its BFD.
uint32_t bird_unit_count_sessions(struct error *why);
