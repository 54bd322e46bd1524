// GET /metrics: the metrics of the cluster that the caller may see, and those of the gateway.
#pragma once

#include "manager/clients/gateway/context.h"

// It is admitted and scheduled like an operation, but its result is text, so it has no `run`.
extern const struct operation metrics_page_row;

// A copy for a worker, which memory_free frees. NULL: memory is short.
struct gateway_gauges *metrics_page_read_gauges(const struct gateway *g);

// On a worker. `gauges` may be NULL.
NODISCARD int metrics_page_make(struct api_call *call, const struct gateway_gauges *gauges, struct reply *ret_reply);
