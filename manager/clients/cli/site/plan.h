// Plans `init`, `join` and `reset`: a request and the machine's facts go in, and steps or one refusal come out.
//
// A plan holds only what the facts show to be missing, and every step can be repeated. Planning again therefore resumes a run that was
// killed. Pure.
#pragma once

#include "manager/clients/cli/site/inputs.h"
#include "manager/clients/cli/site/step_list.h"

// Plans the steps for the request. Returns ERR_INVALID if the request is wrong or incomplete. Any other error means
// that the state of the machine or the cluster does not allow it.
NODISCARD int site_plan_make(const struct site_request *r, const struct site_facts *f, struct site_plan *p,
                             struct error *err);

// Fills `s` with the machine as the managers will see it. This is the first half of planning `init` or `join`, and
// needs no roles.
NODISCARD int site_plan_identify(const struct site_request *r, const struct site_facts *f, struct site *s,
                                 struct error *err);

// Returns the roles that the record claims and whose certificates are complete. A manager that was removed does not
// count.
unsigned site_certified_roles(const struct site_facts *f);

// Checks that `rejoin` may run on this machine. *ret_reason says why it has nothing to do, and is NULL otherwise.
NODISCARD int site_plan_check_rejoin(const struct site_facts *f, const char **ret_reason, struct error *err);

// Plans the renewal of certificates that are out of date. `rejoin` takes these steps first, because it cannot query the
// managers with such certificates.
NODISCARD int site_plan_renewal(const struct site_facts *f, struct site_plan *p, struct error *err);
