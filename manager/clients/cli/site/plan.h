// Plans `init`, `join` and `reset`: a request and the machine's facts go in, and steps or one refusal come out.
//
// A plan holds only what the facts show to be missing, and every step can be repeated. Planning again therefore resumes a run that was
// killed. Pure.
#pragma once

#include "manager/clients/cli/site/inputs.h"
#include "manager/clients/cli/site/step_list.h"

// ERR_INVALID: the request is wrong or incomplete. Any other code: the machine or the cluster is in no state for it.
NODISCARD int site_plan_make(const struct site_request *r, const struct site_facts *f, struct site_plan *p,
                             struct error *err);

// The first half of planning `init` or `join`, which needs no roles: the machine as the managers will see it.
NODISCARD int site_plan_identify(const struct site_request *r, const struct site_facts *f, struct site *s,
                                 struct error *err);

// The roles that the record claims, and whose certificates are complete. A manager that was removed does not count.
unsigned site_certified_roles(const struct site_facts *f);

// May `rejoin` run on this machine? *ret_reason is NULL, or says why it has nothing to do.
NODISCARD int site_plan_check_rejoin(const struct site_facts *f, const char **ret_reason, struct error *err);

// The steps that `rejoin` takes first, because the managers cannot be asked with certificates that are out of date.
NODISCARD int site_plan_renewal(const struct site_facts *f, struct site_plan *p, struct error *err);
