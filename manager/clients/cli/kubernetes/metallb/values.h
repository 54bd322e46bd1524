// Translates MetalLB's objects into the chart's values. Pure. Fuzz target: tests/fuzz/metallb.
#pragma once

#include "common/base/error.h"
#include "manager/clients/cli/kubernetes/metallb/result.h"

#define METALLB_OBJECTS_MAX 1024

// Is it a part of MetalLB's configuration? Calico has a kind BGPPeer too.
bool metallb_is_object(const json_t *object);

// `objects` lists distinct objects of MetalLB. The caller finishes the result, also after a failure.
// ERR_INVALID names the object and its field. ERR_LIMIT, ERR_NO_MEMORY.
NODISCARD int metallb_values_make(const json_t *objects, struct metallb_values *ret_values, struct error *err);
void metallb_values_fini(struct metallb_values *v);
