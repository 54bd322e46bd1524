// One gRPC health check as an HTTP/2 client, without its socket; the only user of nghttp2.
// core/health/probes/grpc_health.h has the messages.
// Threads: one.
#pragma once

#include "hostagent/core/health/probes/probe_what.h"

struct probe_grpc;

// Creates a health check, with its request ready in the output. Returns NULL if out of memory.
struct probe_grpc *probe_grpc_create(const struct probe_what *what);
// Frees the health check. Accepts NULL.
void probe_grpc_destroy(struct probe_grpc *g);

// Processes bytes from the server. Fails with ERR_NO_MEMORY.
NODISCARD int probe_grpc_receive(struct probe_grpc *g, const uint8_t *bytes, size_t n);

// Yields the next bytes for the server, which are valid until the next call. *ret_n is 0 if there are none. After the
// result, the output ends with GOAWAY. Fails with ERR_NO_MEMORY.
NODISCARD int probe_grpc_next_output(struct probe_grpc *g, const uint8_t **ret_bytes, size_t *ret_n);

// Returns the reason why the check has failed, "" for a healthy server, or NULL while there is no result.
const char *probe_grpc_failure_reason(const struct probe_grpc *g);
