// The OpenAPI 3.1 description, made from the rows of the operations.
#pragma once

#include <jansson.h>

#include "common/base/error.h"

// Builds the OpenAPI description of all operations. If a row's shape is wrong, returns ERR_INVALID and names the row.
NODISCARD int openapi_make(json_t **ret_description, struct error *err);
