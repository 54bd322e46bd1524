// Turns the API server's objects into the facts of core/egress. Fuzz target: tests/fuzz/kube_api.
#pragma once

#include <jansson.h>

#include "manager/clients/kubernetes/core/egress/plan.h"

// Decodes an object, and adds or updates its fact. `in_force` is the plan that the kernel carries out now. Returns 0,
// ERR_MALFORMED or ERR_NO_MEMORY.
NODISCARD int egress_intake_put(struct egress_facts *f, enum egress_kind kind, const json_t *object,
                                const struct egress_plan *in_force, struct error *err);
// Removes the fact of a deleted object. Returns 0, ERR_MALFORMED or ERR_NO_MEMORY.
NODISCARD int egress_intake_remove(struct egress_facts *f, enum egress_kind kind, const json_t *object,
                                   struct error *err);
