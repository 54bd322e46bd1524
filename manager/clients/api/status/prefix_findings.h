#pragma once

#include "manager/clients/api/status/findings.h"

// Adds a finding for each prefix that a host's VMs have nearly used up.
NODISCARD int evaluate_prefix_usage(const struct status_facts *facts, struct findings *f);
