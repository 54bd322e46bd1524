// The OpenAPI 3.1 description, made from the rows of the operations.
#pragma once

#include <jansson.h>

#include "common/base/error.h"

// ERR_INVALID names a row whose shape is wrong.
NODISCARD int openapi_make(json_t **ret_description, struct error *err);
