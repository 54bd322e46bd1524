// Waits until nodes have acknowledged a version.
#pragma once

#include "manager/io/service.h"

#define SERVER_WAITS_MAX 256

void wait_service_on_request(struct peer *p, uint64_t request_id, uint64_t version, uint32_t timeout_ms);

// Have all that are connected acknowledged it, and had those that are known time to come to this leader?
bool wait_service_is_done(const struct server *s, uint64_t version);
uint32_t wait_service_n_waiting(const struct server *s);

extern const struct service wait_service_hooks;
