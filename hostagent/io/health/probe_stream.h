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

// Creates a probe's stream, with the first bytes to send in its output. `tls` may be NULL for probe types without TLS.
// Returns NULL if out of memory.
struct probe_stream *probe_stream_create(const struct probe_what *what, struct probe_clients *tls);
// Frees the stream. Accepts NULL.
void probe_stream_destroy(struct probe_stream *s);

// Processes bytes from the server. Call it only while there is no result. Fails with ERR_NO_MEMORY, and the probe then
// says nothing about the server.
NODISCARD int probe_stream_receive(struct probe_stream *s, const uint8_t *bytes, size_t n);

// Returns the bytes that wait to be sent to the server, and sets *ret_n to their number.
const uint8_t *probe_stream_output(const struct probe_stream *s, size_t *ret_n);
// Removes the first n bytes from the output, after they have been sent.
void probe_stream_on_sent(struct probe_stream *s, size_t n);

// Returns the reason why the probe has failed, "" for a healthy server, or NULL while there is no result. A `tcp` probe
// has its result from the start.
const char *probe_stream_objection(const struct probe_stream *s);
