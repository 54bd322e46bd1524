// Waits until all connected muxes and agents have acknowledged a version.
#pragma once

#include <jansson.h>

#include "manager/clients/rpc/client.h"

// Waits until all connected muxes and agents have acknowledged `version`, and adds the outcome to the result as "wait",
// even if the time runs out. Returns ERR_TIMEOUT if the leader does not report the outcome.
NODISCARD int acks_wait(struct client *c, uint64_t version, uint32_t timeout_ms, json_t *result, struct error *err);
