// Turns the notation of shapes (manager/clients/api/base/operation.h) into JSON Schema.
#pragma once

#include <jansson.h>

#include "common/base/error.h"

#define SHAPE_DEPTH_MAX 24

// Returns the JSON Schema for a shape's notation, or NULL with ERR_INVALID in *err. `names` has the notation of each
// named shape, or its finished schema. A name becomes a reference to #/components/schemas.
json_t *shape_schema(const char *notation, const json_t *names, struct error *err);

// Returns a JSON Schema reference ($ref) to the named shape.
json_t *shape_reference(const char *name);
