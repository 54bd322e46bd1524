// The result of status.show, and the parts that the overview shares with it. Pure.
#pragma once

#include <jansson.h>

#include "manager/clients/api/base/operation.h"
#include "manager/clients/api/status/summary.h"

// Returns the result of status.show, or NULL if out of memory. If `printer` is not NULL, the findings go to the printer
// instead of into the result.
json_t *status_json_make(const struct status_facts *facts, const struct findings *findings,
                         struct list_printer *printer);
json_t *status_json_finding(const struct finding *f);

// Adds the counts "managers", "muxes", "hosts" and "vips" to a document. The last three are null without a state.
void status_json_put_counts(json_t *document, const struct status_summary *s, bool has_state);
