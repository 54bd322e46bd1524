// The result of explain.show. Pure.
#pragma once

#include <jansson.h>

#include "manager/clients/api/explain/explain_trace.h"

json_t *explain_json_make(const struct explain_trace *t);
