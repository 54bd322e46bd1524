// The table of all operations, for anantactl, the gateway and the OpenAPI description.
#pragma once

#include "manager/clients/api/base/operation.h"

extern const struct api_area *const api_areas[]; // NULL ends it

// Returns the operation of this name, or NULL if there is none.
const struct operation *operation_lookup(const char *name);
