// A probe's HTTP/1.1 request, and the status line of the response (RFC 9112 section 4), as far as a probe must know it:
//   status-line = HTTP-version SP status-code SP [ reason-phrase ] CRLF
// Its first HTTP_STATUS_BYTES say everything; what follows is not looked at. A line without the second space, which many
// servers send, is taken, too. Fuzz target: tests/fuzz/hostagent/fuzz_http_status.c.
#pragma once

#include "hostagent/core/health/probes/probe_what.h"

#define HTTP_REQUEST_BYTES (PROBE_PATH_BYTES + PROBE_AUTHORITY_BYTES + 80)

// Returns its length.
size_t http_request_write(const struct probe_what *what, char request[HTTP_REQUEST_BYTES]);

#define HTTP_STATUS_BYTES 13 // "HTTP/1.1 200 "

enum http_status_outcome {
	HTTP_STATUS_FOUND,
	HTTP_STATUS_MORE, // so far it may become one
	HTTP_STATUS_NONE, // it is none, whatever follows
};

// *ret_status is set on HTTP_STATUS_FOUND: 100 to 599.
enum http_status_outcome http_status_parse(const uint8_t *bytes, size_t n, uint16_t *ret_status);

// Reads a response in pieces, and skips interim responses (RFC 9110 section 15.2). All 0 at first.
struct http_response {
	uint8_t line[HTTP_STATUS_BYTES];
	uint8_t n_line;
	bool is_interim; // its header fields are being skipped
	bool is_line_empty; // so far
};

// As http_status_parse, of the final status. 101 is final, since no HTTP follows it. So is a 1xx that the probe expects.
enum http_status_outcome http_response_read(struct http_response *r, const struct probe_what *what,
                                            const uint8_t *bytes, size_t n, uint16_t *ret_status);

// Appends ": REASON" to the text if the bytes begin with a status line of `anantactl probe serve`, whose reason phrase
// is "Check: REASON". Only printable ASCII is taken, as far as it fits.
void http_status_append_check(const uint8_t *bytes, size_t n, char text[PROBE_OBJECTION_BYTES]);
