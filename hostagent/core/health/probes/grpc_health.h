// The call grpc.health.v1.Health/Check above HTTP/2: the body of its request, and what its response says.
// Fuzz target: tests/fuzz/probes/fuzz_grpc_health.c.
//
//   body = compressed (1 byte, 0)  length (4 bytes, big-endian)  protobuf message
//   request: field 1 is the service's name;  response: field 1 is its status, 1 for SERVING
#pragma once

#include "hostagent/core/health/probes/probe_what.h"

#define GRPC_HEALTH_PATH "/grpc.health.v1.Health/Check"
#define GRPC_HEALTH_REQUEST_BYTES (5 + 2 + PROBE_SERVICE_BYTES)
#define GRPC_HEALTH_BODY_BYTES 256 // of a response; today's have 7

// Writes the body of a health check's request for this service, and returns its length.
size_t grpc_health_write(const char *service, uint8_t body[GRPC_HEALTH_REQUEST_BYTES]);

// What has come of a response. It begins as zeros.
struct grpc_health {
	uint16_t http_status;
	bool has_grpc_status;
	uint16_t grpc_status;
	bool is_too_long;
	size_t n_body;
	uint8_t body[GRPC_HEALTH_BODY_BYTES];
};

// Records the HTTP or gRPC status from a header or trailer of the response. It ignores other fields.
void grpc_health_on_header(struct grpc_health *h, const uint8_t *name, size_t n_name, const uint8_t *value,
                           size_t n_value);
// Appends bytes to the response's body, or marks the body as too long.
void grpc_health_on_body(struct grpc_health *h, const uint8_t *bytes, size_t n);

// Returns true if the complete response shows that the server is healthy. Otherwise ret_reason gets the failure
// reason.
bool grpc_health_evaluate(const struct grpc_health *h, char ret_reason[PROBE_OBJECTION_BYTES]);
