// Turns the notation of shapes (manager/clients/api/base/operation.h) into JSON Schema.
#pragma once

#include <jansson.h>

#include "common/base/error.h"

#define SHAPE_DEPTH_MAX 24

// `names` has the notation of each named shape, or its finished schema. A name becomes a reference to #/components/schemas.
// Returns NULL with ERR_INVALID.
json_t *shape_schema(const char *notation, const json_t *names, struct error *err);

json_t *shape_reference(const char *name);
