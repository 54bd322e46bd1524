// What server.c, request.c and tls.c share.
//
//   SILENT --first byte--> HEAD --> DECIDING <--> BODY          any stage --> CLOSING
//                           ^          |
//                          IDLE <-- SENDING or STREAMING
//
// The library gets a duplicate of each socket. With the original, the server looks at the first byte, notices when the peer
// leaves, and drains the socket after the library has closed it: a reset would destroy an early answer (RFC 9112, section 9.6).
#pragma once

#include <microhttpd.h>
#include <sys/queue.h>

#include "manager/clients/http/server.h"

enum http_stage {
	HTTP_SILENT,
	HTTP_HEAD,
	HTTP_DECIDING,
	HTTP_BODY,
	HTTP_SENDING,
	HTTP_STREAMING,
	HTTP_IDLE,
	HTTP_CLOSING
};

struct http_connection {
	struct http_request request; // first, so that a request is also its connection
	TAILQ_ENTRY(http_connection) link;
	struct http_server *server;
	struct MHD_Connection *library; // NULL before the library has it, and afterwards
	int fd;
	int library_fd; // only while it is handed over, else -1
	uv_poll_t poll;
	enum http_stage stage;
	uint64_t deadline_ms; // 0: none
	bool is_suspended;
	bool has_peer_ended; // it sends nothing more
	bool is_dropped; // it no longer counts
	// Of the current request:
	bool is_past_head; // the library has gone on to the body
	bool is_stream_ended;
	unsigned status;
	struct MHD_Response *response; // until the library can take it
	struct http_body *body; // of the answer, or the pending part of a stream
	size_t n_streamed; // of that part
};

struct http_server {
	struct http_server_config config;
	struct MHD_Daemon *daemon;
	uv_poll_t listener;
	uv_poll_t events; // the library's epoll descriptor
	uv_idle_t again; // the library has work that its descriptor does not show
	uv_timer_t sweep;
	uint32_t n_handles;
	TAILQ_HEAD(http_connections, http_connection) connections; // by the time of their start or last answer
	struct http_server_counters counters;
};

// The server reaches GnuTLS only through these, so programs without TLS do not link it.
struct http_tls {
	struct MHD_OptionItem options[3];
	void (*send)(struct MHD_Connection *library, const char *bytes, size_t n);
};

// Moves the connection to this stage, and starts the stage's deadline.
void http_connection_enter(struct http_connection *c, enum http_stage stage);
// Resumes the connection if it is suspended, and schedules a run of the library.
void http_connection_wake(struct http_connection *c);
// Closes the connection without an answer.
void http_connection_drop(struct http_connection *c);
// Passes a refusal to the handler's on_refusal, and drops the connection unless the handler responds.
void http_connection_refuse(struct http_connection *c, unsigned status, const char *why);

// Records the target of a new request, and refuses a request that is too long. This is a callback of the library.
void *http_on_target(void *user, const char *target, struct MHD_Connection *library);
// Passes a request's head, or the next piece of its body, to the handler. This is a callback of the library.
enum MHD_Result http_on_progress(void *user, struct MHD_Connection *library, const char *path, const char *method,
                                 const char *version, const char *bytes, size_t *n, void **context);
// Calls the handler's on_end, and resets the connection for its next request. This is a callback of the library.
void http_on_completed(void *user, struct MHD_Connection *library, void **context, enum MHD_RequestTerminationCode why);
