// A trace in words: one step for each place on the packet's way. Pure.
#pragma once

#include <jansson.h>

#include "manager/clients/api/explain/explain_trace.h"

// Returns the steps of the trace as a list of the shape ExplainStep.
json_t *explain_steps_make(const struct explain_trace *t);

// Returns the sentence that explains the drop reason of this name, or the name itself if this program does not know the
// reason.
const char *explain_reason_text(const char *name);
