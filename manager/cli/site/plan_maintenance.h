// Plans `cluster recover` and `upgrade`, which act on a machine that is set up already. Pure.
#pragma once

#include "manager/cli/site/inputs.h"
#include "manager/cli/site/step_list.h"

NODISCARD int site_plan_recovery(const struct site_facts *f, struct site_plan *p, struct error *err);
NODISCARD int site_plan_upgrade(const struct site_facts *f, struct site_plan *p, struct error *err);
NODISCARD int site_plan_rejoin(const struct site_facts *f, const char **ret_reason, struct error *err);
