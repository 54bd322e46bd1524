// One gRPC health check as an HTTP/2 client, without its socket; the only user of nghttp2. core/health/probes/grpc_health.h has the messages.
// Threads: one.
#pragma once

#include "hostagent/core/health/probes/probe_what.h"

struct probe_grpc;

// With the request in its output. NULL without memory.
struct probe_grpc *probe_grpc_create(const struct probe_what *what);
void probe_grpc_destroy(struct probe_grpc *g); // NULL is fine

// Takes bytes from the server. ERR_NO_MEMORY.
NODISCARD int probe_grpc_receive(struct probe_grpc *g, const uint8_t *bytes, size_t n);

// The next bytes for the server, valid until the next call; *ret_n is 0 when there are none. After the result they end with GOAWAY.
// ERR_NO_MEMORY.
NODISCARD int probe_grpc_next_output(struct probe_grpc *g, const uint8_t **ret_bytes, size_t *ret_n);

// NULL while there is no result; "" for a healthy server.
const char *probe_grpc_objection(const struct probe_grpc *g);
