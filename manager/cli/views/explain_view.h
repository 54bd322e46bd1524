// A packet's way (explain_trace.h) for people and for programs.
#pragma once

#include "manager/api/explain/explain_trace.h"

void explain_view_print(const struct explain_trace *t);
json_t *explain_view_json(const struct explain_trace *t);

// The sentence of a drop reason, or its name if this program does not know it.
const char *explain_reason_text(const char *name);
