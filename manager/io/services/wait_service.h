// Waits until nodes have acknowledged a version.
#pragma once

#include "manager/io/service.h"

#define SERVER_WAITS_MAX 256

// Handles a request to wait until the nodes have acknowledged this version, or until the timeout.
void wait_service_on_request(struct peer *p, uint64_t request_id, uint64_t version, uint32_t timeout_ms);

// Returns true if all connected nodes have acknowledged this version, and the other known nodes have had time to
// connect to this leader.
bool wait_service_is_done(const struct server *s, uint64_t version);
uint32_t wait_service_n_waiting(const struct server *s);

extern const struct service wait_service_hooks;
