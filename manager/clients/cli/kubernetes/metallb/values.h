// Translates MetalLB's objects into the chart's values. Pure. Fuzz target: tests/fuzz/metallb.
#pragma once

#include "common/base/error.h"
#include "manager/clients/cli/kubernetes/metallb/result.h"

#define METALLB_OBJECTS_MAX 1024

// Returns true if the object is part of MetalLB's configuration. It checks the API group as well, because Calico also
// has a kind BGPPeer.
bool metallb_is_object(const json_t *object);

// Translates a list of distinct MetalLB objects into the chart's values. The caller frees the result with
// metallb_values_fini, also after a failure.
// Returns ERR_INVALID with a message that names the object and its field, ERR_LIMIT or ERR_NO_MEMORY.
NODISCARD int metallb_values_make(const json_t *objects, struct metallb_values *ret_values, struct error *err);
void metallb_values_fini(struct metallb_values *v);
