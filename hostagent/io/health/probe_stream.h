// What a probe over TCP says and hears on its connection, without the socket. Fuzz target: tests/fuzz/probes/fuzz_probe_stream.c.
//
//              tcp    http     tls    https    grpc     grpcs
//   request     -     GET       -     GET      Check    Check      (core/health/probes/http_status.h, probe_grpc.h)
//   beneath     -      -       TLS    TLS       -       TLS        (common/tls/probe_client.h)
//
// Threads: one.
#pragma once

#include "common/tls/probe_client.h"
#include "hostagent/core/health/probes/probe_what.h"

#define PROBE_STREAM_INPUT_MAX (64 << 10) // before the result; a server that sends more has failed

struct probe_stream;

// With what is to be said first in its output. `tls` may be NULL for types without it. NULL without memory.
struct probe_stream *probe_stream_create(const struct probe_what *what, struct probe_clients *tls);
void probe_stream_destroy(struct probe_stream *s); // NULL is fine

// Takes bytes from the server, while there is no result. ERR_NO_MEMORY: the probe says nothing of the server.
NODISCARD int probe_stream_receive(struct probe_stream *s, const uint8_t *bytes, size_t n);

// What is for the server, and that so many bytes of it have been sent.
const uint8_t *probe_stream_output(const struct probe_stream *s, size_t *ret_n);
void probe_stream_on_sent(struct probe_stream *s, size_t n);

// NULL while there is no result; "" for a healthy server. That of a `tcp` probe is there from the start.
const char *probe_stream_objection(const struct probe_stream *s);
