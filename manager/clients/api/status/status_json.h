// The result of status.show, and the parts that the overview shares with it. Pure.
#pragma once

#include <jansson.h>

#include "manager/clients/api/base/operation.h"
#include "manager/clients/api/status/summary.h"

// The printer, which may be NULL, gets the findings. NULL: out of memory.
json_t *status_json_make(const struct status_facts *facts, const struct findings *findings,
                         struct list_printer *printer);
json_t *status_json_finding(const struct finding *f);

// Adds "managers", "muxes", "hosts" and "vips". The last three are null without a state.
void status_json_put_counts(json_t *document, const struct status_summary *s, bool has_state);
