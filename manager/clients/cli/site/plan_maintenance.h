// Plans `cluster recover`, `upgrade` and `rejoin`, which act on a machine that is set up already. Pure.
#pragma once

#include "manager/clients/cli/site/inputs.h"
#include "manager/clients/cli/site/step_list.h"

NODISCARD int site_plan_recovery(const struct site_facts *f, struct site_plan *p, struct error *err);
NODISCARD int site_plan_upgrade(const struct site_facts *f, struct site_plan *p, struct error *err);
// Checks that this machine has had a manager and that a leader answers. *ret_reason says why `rejoin` has nothing to
// do, and is NULL otherwise.
NODISCARD int site_plan_rejoin(const struct site_facts *f, const char **ret_reason, struct error *err);

// Adds the step that renews an issuer which is out of date, or refuses.
NODISCARD int site_plan_authority_renewal(const struct site_facts *f, struct site_plan *p, struct error *err);

// Adds the steps by which a server with the issuer replaces its certificates that are out of date. This is the first
// half of `rejoin`.
NODISCARD int site_plan_certificates(const struct site_facts *f, struct site_plan *p, struct error *err);
