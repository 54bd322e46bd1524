// Waits until all connected muxes and agents have acknowledged a version.
#pragma once

#include <jansson.h>

#include "manager/clients/rpc/client.h"

// Adds "wait" to the result, also when the time runs out. ERR_TIMEOUT: the leader did not say.
NODISCARD int acks_wait(struct client *c, uint64_t version, uint32_t timeout_ms, json_t *result, struct error *err);
