// Turns the API server's objects into the facts of core/egress. Fuzz target: tests/fuzz/kube_api.
#pragma once

#include <jansson.h>

#include "manager/clients/kubernetes/core/egress/plan.h"

// Both return 0, ERR_MALFORMED or ERR_NO_MEMORY. `in_force` is what the kernel does now.
NODISCARD int egress_intake_put(struct egress_facts *f, enum egress_kind kind, const json_t *object,
                                const struct egress_plan *in_force, struct error *err);
NODISCARD int egress_intake_remove(struct egress_facts *f, enum egress_kind kind, const json_t *object,
                                   struct error *err);
