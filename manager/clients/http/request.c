// One request of a connection, from its target to the end of its answer.
#include <stdio.h>
#include <stdlib.h>

#include "common/base/check.h"
#include "common/base/memory.h"
#include "common/base/text.h"
#include "manager/clients/http/connection.h"
#include "manager/clients/http/syntax.h"

enum { STREAM_BLOCK_BYTES = 4096, PARAMETERS_MAX = 64 };

const char *http_request_field(const struct http_request *r, const char *name)
{
	const struct http_connection *c = (const struct http_connection *)r;
	return r->method != nullptr ? MHD_lookup_connection_value(c->library, MHD_HEADER_KIND, name) : nullptr;
}

struct joined_lines {
	const char *name;
	const char *separator;
	char *text;
	bool is_found;
};

// The text fits, because a longer head is refused.
static enum MHD_Result join_line(void *user, enum MHD_ValueKind kind, const char *name, const char *value)
{
	struct joined_lines *joined = user;
	if (strcasecmp(name, joined->name) != 0 || value == nullptr)
		return MHD_YES;
	const size_t n = strlen(joined->text);
	joined->is_found = true;
	if (value[0] != '\0' && strcmp(value, joined->text) != 0)
		text_format(joined->text + n, HTTP_HEAD_MAX_BYTES - n, "%s%s", n > 0 ? joined->separator : "", value);
	return MHD_YES;
}

const char *http_request_list(const struct http_request *r, const char *name, char buf[HTTP_HEAD_MAX_BYTES])
{
	return http_request_join(r, name, strcasecmp(name, "Cookie") == 0 ? "; " : ", ", buf);
}

const char *http_request_join(const struct http_request *r, const char *name, const char *separator,
                              char buf[HTTP_HEAD_MAX_BYTES])
{
	const struct http_connection *c = (const struct http_connection *)r;
	struct joined_lines joined = { .name = name, .separator = separator, .text = buf };
	buf[0] = '\0';
	if (r->method != nullptr)
		(void)MHD_get_connection_values(c->library, MHD_HEADER_KIND, join_line, &joined);
	return joined.is_found ? buf : nullptr;
}

bool http_request_is_read(const struct http_request *r)
{
	return strcmp(r->method, "GET") == 0 || strcmp(r->method, "HEAD") == 0;
}

const char *http_status_text(unsigned status)
{
	return MHD_get_reason_phrase_for(status);
}

static void suspend_connection(struct http_connection *c)
{
	if (!c->is_suspended) // the library may deliver the rest of its buffer first
		MHD_suspend_connection(c->library);
	c->is_suspended = true;
}

// ---- receiving ----

// Version 0.9.75 of the library stalls when a query's parameters exhaust its buffer.
static bool is_too_long(const char *target)
{
	size_t n_parameters = 1;
	for (const char *at = target; *at != '\0'; at++)
		n_parameters += *at == '&';
	return n_parameters > PARAMETERS_MAX || strlen(target) > HTTP_TARGET_MAX_BYTES;
}

// The library has not set up the request yet, so this may only ask it about the socket.
void *http_on_target(void *user, const char *target, struct MHD_Connection *library)
{
	const union MHD_ConnectionInfo *info = MHD_get_connection_info(library, MHD_CONNECTION_INFO_SOCKET_CONTEXT);
	struct http_connection *c = info != nullptr ? info->socket_context : nullptr;
	if (c == nullptr || target == nullptr)
		return nullptr;
	if (c->stage == HTTP_IDLE)
		http_connection_enter(c, HTTP_HEAD);
	memory_free(c->request.target);
	c->request.target = memory_copy(target, strlen(target) + 1);
	if (c->stage == HTTP_HEAD && is_too_long(target))
		http_connection_refuse(c, 414, "the request is too long");
	return c;
}

struct field_counts {
	uint32_t n_lengths;
	uint32_t n_hosts;
	uint32_t n_authorizations;
	bool has_bad_name;
};

static enum MHD_Result count_field(void *user, enum MHD_ValueKind kind, const char *name, const char *value)
{
	struct field_counts *census = user;
	census->n_lengths += strcasecmp(name, "Content-Length") == 0 || strcasecmp(name, "Transfer-Encoding") == 0;
	census->n_hosts += strcasecmp(name, "Host") == 0;
	census->n_authorizations += strcasecmp(name, "Authorization") == 0;
	census->has_bad_name |= name[0] == '\0' || strpbrk(name, " \t") != nullptr;
	return MHD_YES;
}

// Refuses a head that a proxy in front might read differently (RFC 9112, section 11.2).
static void read_head(struct http_connection *c, const char *method)
{
	struct http_request *r = &c->request;
	struct field_counts census = {};
	r->method = method;
	const char *coding = http_request_field(r, "Transfer-Encoding");
	const char *length = http_request_field(r, "Content-Length");
	(void)MHD_get_connection_values(c->library, MHD_HEADER_KIND, count_field, &census);
	const union MHD_ConnectionInfo *head = MHD_get_connection_info(c->library, MHD_CONNECTION_INFO_REQUEST_HEADER_SIZE);
	if (head == nullptr || head->header_size > HTTP_HEAD_MAX_BYTES)
		http_connection_refuse(c, 431, "with its header fields and cookies, the request is too long");
	else if (census.has_bad_name || census.n_hosts > 1 || census.n_authorizations > 1)
		http_connection_refuse(c, 400, "a header field is malformed or repeated");
	else if (census.n_lengths > 1 || (coding != nullptr && strcasecmp(coding, "chunked") != 0) ||
	         (length != nullptr && !span_parse_number(span_of(length), &r->declared_bytes)))
		http_connection_refuse(c, 400, "a body needs either one Content-Length or Transfer-Encoding: chunked");
	r->has_body = coding != nullptr || r->declared_bytes > 0;
}

static enum MHD_Result carry_out(struct http_connection *c)
{
	if (c->stage == HTTP_CLOSING)
		return MHD_NO;
	if (c->stage == HTTP_DECIDING)
		suspend_connection(c);
	else
		c->is_past_head = true;
	if (c->response == nullptr)
		return MHD_YES;
	struct MHD_Response *response = c->response;
	c->response = nullptr;
	const enum MHD_Result result = MHD_queue_response(c->library, c->status, response);
	MHD_destroy_response(response);
	return result;
}

// The library calls this after the head, for each piece of the body, and at the end. It repeats a call that ended in a
// suspension.
enum MHD_Result http_on_progress(void *user, struct MHD_Connection *library, const char *path, const char *method,
                                 const char *version, const char *bytes, size_t *n, void **context)
{
	struct http_connection *c = *context;
	if (c == nullptr || c->request.target == nullptr || c->stage == HTTP_CLOSING)
		return MHD_NO;
	const struct http_server_config *config = &c->server->config;
	if (c->request.method == nullptr)
		read_head(c, method);
	// An answer before the end of the request closes the connection, so a request without a body waits for the last
	// call.
	if (c->stage == HTTP_HEAD && (c->request.has_body || c->is_past_head)) {
		http_connection_enter(c, HTTP_DECIDING);
		config->handler.on_request(&c->request, config->user);
	} else if (c->stage == HTTP_BODY && c->is_past_head) {
		if (*n == 0)
			http_connection_enter(c, HTTP_DECIDING);
		config->handler.on_body(&c->request, bytes, *n);
		*n = 0;
	}
	return carry_out(c);
}

void http_read_body(struct http_request *r)
{
	struct http_connection *c = (struct http_connection *)r;
	CHECK(r->has_body && c->stage == HTTP_DECIDING);
	http_connection_enter(c, HTTP_BODY);
	http_connection_wake(c);
}

void http_pause_body(struct http_request *r)
{
	http_connection_enter((struct http_connection *)r, HTTP_DECIDING);
}

void http_on_completed(void *user, struct MHD_Connection *library, void **context, enum MHD_RequestTerminationCode why)
{
	struct http_connection *c = *context;
	if (c == nullptr)
		return;
	if (c->request.user != nullptr)
		c->server->config.handler.on_end(&c->request);
	if (c->response != nullptr)
		MHD_destroy_response(c->response);
	http_body_clear(&c->body);
	memory_free(c->request.target);
	c->request = (struct http_request){ .peer = c->request.peer, .is_trusted = c->request.is_trusted };
	c->response = nullptr;
	c->n_streamed = 0;
	c->is_past_head = c->is_stream_ended = false;
	if (c->stage == HTTP_CLOSING)
		return;
	http_connection_enter(c, HTTP_IDLE);
	TAILQ_REMOVE(&c->server->connections, c, link);
	TAILQ_INSERT_TAIL(&c->server->connections, c, link);
}

// ---- answering ----

void http_answer_add(struct http_answer *a, const char *name, const char *value)
{
	CHECK(a->n_fields < HTTP_FIELDS_MAX);
	if (value != nullptr && value[0] != '\0')
		a->fields[a->n_fields++] = (struct http_field){ name, value };
}

// The library cannot answer in the middle of a head or body. Such an answer is short and is the connection's last, so
// it goes straight to the socket.
static void send_early_answer(struct http_connection *c, const struct http_answer *a)
{
	const struct http_tls *tls = c->library != nullptr ? c->server->config.tls : nullptr;
	char *text = nullptr;
	size_t n = 0;
	FILE *to = open_memstream(&text, &n);
	if (to == nullptr)
		return;
	fprintf(to, "HTTP/1.1 %u %s\r\n", a->status, http_status_text(a->status));
	for (uint32_t i = 0; i < a->n_fields; i++)
		if (strcmp(a->fields[i].name, "Connection") != 0)
			fprintf(to, "%s: %s\r\n", a->fields[i].name, a->fields[i].value);
	fprintf(to, "Content-Length: %zu\r\nConnection: close\r\n\r\n", http_body_size(a->body));
	if (a->body != nullptr)
		(void)fwrite(a->body->bytes, 1, a->body->n, to);
	const bool is_whole = fclose(to) == 0;
	if (is_whole && tls != nullptr)
		tls->send(c->library, text, n);
	else if (is_whole)
		(void)send(c->fd, text, n, MSG_NOSIGNAL);
	free(text);
}

static void queue_response(struct http_connection *c, const struct http_answer *a, struct MHD_Response *response,
                           enum http_stage stage)
{
	bool is_whole = response != nullptr;
	for (uint32_t i = 0; is_whole && i < a->n_fields; i++)
		is_whole = MHD_add_response_header(response, a->fields[i].name, a->fields[i].value) == MHD_YES;
	if (is_whole && c->server->config.listener < 0)
		(void)MHD_add_response_header(response, "Connection", "close");
	c->response = response;
	c->status = a->status;
	http_connection_enter(c, is_whole ? stage : HTTP_CLOSING);
	http_connection_wake(c);
}

void http_respond(struct http_request *r, const struct http_answer *a)
{
	struct http_connection *c = (struct http_connection *)r;
	if (c->stage == HTTP_DECIDING) {
		c->body = http_body_ref(a->body);
		char *bytes = a->body != nullptr ? a->body->bytes : nullptr;
		queue_response(c, a, MHD_create_response_from_buffer(http_body_size(a->body), bytes, MHD_RESPMEM_PERSISTENT),
		               HTTP_SENDING);
	} else if (c->stage != HTTP_CLOSING) {
		send_early_answer(c, a);
		http_connection_enter(c, HTTP_CLOSING);
	}
}

// ---- streams ----

static ssize_t on_stream_room(void *user, uint64_t position, char *to, size_t room)
{
	struct http_connection *c = user;
	if (c->stage != HTTP_STREAMING)
		return MHD_CONTENT_READER_END_WITH_ERROR;
	if (c->body == nullptr && c->is_stream_ended)
		return MHD_CONTENT_READER_END_OF_STREAM;
	if (c->body == nullptr) {
		c->deadline_ms = 0;
		suspend_connection(c);
		return 0;
	}
	const size_t left = c->body->n - c->n_streamed;
	const size_t n = left < room ? left : room;
	memcpy(to, c->body->bytes + c->n_streamed, n);
	c->n_streamed = n < left ? c->n_streamed + n : 0;
	if (n == left)
		http_body_clear(&c->body);
	return (ssize_t)n;
}

void http_stream_begin(struct http_request *r, const struct http_answer *head)
{
	struct http_connection *c = (struct http_connection *)r;
	queue_response(c, head,
	               MHD_create_response_from_callback(MHD_SIZE_UNKNOWN, STREAM_BLOCK_BYTES, on_stream_room, c, nullptr),
	               HTTP_STREAMING);
}

static void wake_stream(struct http_connection *c)
{
	if (c->stage == HTTP_STREAMING && c->deadline_ms == 0)
		http_connection_enter(c, HTTP_STREAMING);
	http_connection_wake(c);
}

void http_stream_write(struct http_request *r, const char *bytes, size_t n)
{
	struct http_connection *c = (struct http_connection *)r;
	if (n > 0 && !http_body_append(&c->body, bytes, n))
		http_connection_drop(c);
	wake_stream(c);
}

bool http_stream_is_drained(const struct http_request *r)
{
	return ((const struct http_connection *)r)->body == nullptr;
}

void http_stream_end(struct http_request *r)
{
	struct http_connection *c = (struct http_connection *)r;
	c->is_stream_ended = true;
	wake_stream(c);
}
