// Decides whether this machine can give its NICs and its BIRD to Ananta, before anything is changed. Pure.
#pragma once

#include "manager/clients/cli/site/inputs.h"
#include "manager/clients/cli/site/step_list.h"

// Checks p->site, which has its final roles. Returns the first refusal, and adds warnings to the plan.
NODISCARD int fabric_precheck(const struct site_request *r, const struct site_facts *f, struct site_plan *p,
                              struct error *err);
