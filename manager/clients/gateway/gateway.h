// The HTTP gateway: it serves the operations of manager/clients/api, the console and the metrics. It keeps nothing that
// a restart would lose.
//
// Threads: the loop's. Operations run on workers (work/workers.h).
#pragma once

#include "manager/clients/gateway/config.h"

struct gateway;

// Creates and starts the gateway, even if no manager answers. The configuration is borrowed.
NODISCARD int gateway_create(uv_loop_t *loop, const struct gateway_config *config, struct gateway **ret_gateway,
                             struct error *err);

// Stops accepting requests, and ends the streams. The gateway frees itself once the other requests are answered, or
// after limits.managers_ms.
void gateway_stop(struct gateway *g);
