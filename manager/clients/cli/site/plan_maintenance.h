// Plans `cluster recover`, `upgrade` and `rejoin`, which act on a machine that is set up already. Pure.
#pragma once

#include "manager/clients/cli/site/inputs.h"
#include "manager/clients/cli/site/step_list.h"

NODISCARD int site_plan_recovery(const struct site_facts *f, struct site_plan *p, struct error *err);
NODISCARD int site_plan_upgrade(const struct site_facts *f, struct site_plan *p, struct error *err);
NODISCARD int site_plan_rejoin(const struct site_facts *f, const char **ret_reason, struct error *err);

// Adds the step that renews an issuer which is out of date, or refuses.
NODISCARD int site_plan_authority_renewal(const struct site_facts *f, struct site_plan *p, struct error *err);

// The first half of `rejoin`: a server with the issuer replaces those of its certificates that are out of date.
NODISCARD int site_plan_certificates(const struct site_facts *f, struct site_plan *p, struct error *err);
