// An HTTP/1.1 server on a libuv loop. libmicrohttpd speaks the protocol. This layer adds answers that come later, streams, deadlines
// for whole requests, and a bound on connections that silent peers cannot use up.
//
// Full: a new connection displaces the oldest one that is not trusted. While those are few, it displaces the trusted one
// that has been idle longest instead, so new peers always have time to send their request. Otherwise it is closed.
// Cost: a connection takes two descriptors and HTTP_BUFFER_BYTES, plus its TLS session. Before its first byte it takes
// one descriptor and under 1 KB.
// Threads: the loop's. The functions below never call the handler; only http_server_destroy does.
#pragma once

#include <uv.h>

#include "common/model/ip_addr.h"
#include "manager/clients/http/body.h"

#define HTTP_HEAD_MAX_BYTES 32768 // a sign-on proxy sends a person's groups twice: in a field, and in its cookie
#define HTTP_TARGET_MAX_BYTES 8192
// The library keeps the head, a copy of its cookies, and 64 bytes for each field and cookie.
#define HTTP_BUFFER_BYTES (2 * HTTP_HEAD_MAX_BYTES + 8192)
#define HTTP_TLS_SESSION_BYTES (24u << 10) // with the buffer of a record
#define HTTP_IDLE_MS 120000 // between two requests of a connection
#define HTTP_FIELDS_MAX 16

struct http_server;
struct http_tls;

// Valid until on_end. That does not come while the request waits for the handler's decision.
struct http_request {
	const char *method;
	char *target; // as it was sent
	struct ip_addr peer;
	bool has_body;
	uint64_t declared_bytes; // 0 for a chunked body
	bool is_trusted; // the handler sets it, and it lasts for the connection
	void *user; // the handler's
};

struct http_handler {
	// The head has come. The handler calls http_respond, http_read_body or http_stream_begin, now or later.
	void (*on_request)(struct http_request *r, void *user);
	// After http_read_body, for each piece. The handler may respond early. n is 0 at the end, when it has to decide again.
	void (*on_body)(struct http_request *r, const char *bytes, size_t n);
	// The server refuses a request, whose method and target may be NULL. Unless the handler responds now, the connection is closed.
	void (*on_refusal)(struct http_request *r, unsigned status, const char *why, void *user);
	// The answer is sent, or the connection is lost. It comes only for requests whose `user` is set.
	void (*on_end)(struct http_request *r);
	// May be NULL. While it returns true, a new connection displaces another one if the server can spare any.
	bool (*is_short_of_memory)(void *user);
};

struct http_server_config {
	int listener; // the server takes it, also if it cannot start
	struct http_tls *tls; // borrowed; NULL: plain HTTP
	uint32_t n_connections_max;
	uint32_t request_ms; // for the head to arrive, and again for the body
	uint32_t send_ms; // for the peer to take an answer, or the pending part of a stream
	struct http_handler handler;
	void *user;
};

struct http_answer {
	unsigned status;
	struct http_body *body; // borrowed; may be NULL
	uint32_t n_fields;
	struct http_field {
		const char *name;
		const char *value;
	} fields[HTTP_FIELDS_MAX];
};

struct http_server_counters {
	uint32_t n_connections;
	uint64_t n_displaced; // closed for lack of room
};

NODISCARD int http_server_create(uv_loop_t *loop, const struct http_server_config *config,
                                 struct http_server **ret_server, struct error *err);

// Closes the listening socket. From now on each answer closes its connection.
void http_server_stop_listening(struct http_server *s);

// Stops the server, and ends all requests, including those that wait. Its memory is freed in the next loop iteration.
// Accepts NULL.
void http_server_destroy(struct http_server *s);

struct http_server_counters http_server_counters(const struct http_server *s);
// Returns the most memory that one connection takes.
size_t http_server_connection_bytes(const struct http_server *s);

// Closes the idle connections, and the untrusted ones that exceed their share. Returns false if there were none to
// close.
bool http_server_close_spare(struct http_server *s);

// Returns the value of a header field, or NULL if the request does not have the field.
const char *http_request_field(const struct http_request *r, const char *name);
// Joins all lines of a header field that is a list, and so may have several (RFC 9110, section 5.3). Returns buf, or
// NULL if the request does not have the field.
const char *http_request_list(const struct http_request *r, const char *name, char buf[HTTP_HEAD_MAX_BYTES]);
// Joins all lines of a header field like http_request_list, but with `separator` in place of the comma.
const char *http_request_join(const struct http_request *r, const char *name, const char *separator,
                              char buf[HTTP_HEAD_MAX_BYTES]);
// Returns true if the method is GET or HEAD.
bool http_request_is_read(const struct http_request *r);
const char *http_status_text(unsigned status);

// Adds a header field to the answer, unless the value is NULL or empty. Borrows both strings.
void http_answer_add(struct http_answer *a, const char *name, const char *value);

// Starts or resumes passing the request's body to the handler's on_body.
void http_read_body(struct http_request *r);
// Stops reading the body until the handler decides again. Call this from on_body.
void http_pause_body(struct http_request *r);
void http_respond(struct http_request *r, const struct http_answer *a);

// Begins an answer of unknown length. The writer bounds its memory by waiting until the stream has drained.
void http_stream_begin(struct http_request *r, const struct http_answer *head);
// Queues a copy of the bytes on the stream. Drops the connection if out of memory.
void http_stream_write(struct http_request *r, const char *bytes, size_t n);
bool http_stream_is_drained(const struct http_request *r);
void http_stream_end(struct http_request *r);
