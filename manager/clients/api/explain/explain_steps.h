// A trace in words: one step for each place on the packet's way. Pure.
#pragma once

#include <jansson.h>

#include "manager/clients/api/explain/explain_trace.h"

// A list of the shape ExplainStep.
json_t *explain_steps_make(const struct explain_trace *t);

// The sentence of a drop reason, or its name if this program does not know it.
const char *explain_reason_text(const char *name);
