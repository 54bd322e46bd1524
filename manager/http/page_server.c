#include "manager/http/page_server.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/base/text.h"
#include "manager/http/http_request.h"

enum { SEND_MS = 15000, LEAVE_MS = 1000, RETRY_MS = 100, BACKLOG = 64, TEXT_BYTES = 1024 };

struct page {
	uint32_t n_users;
	size_t n;
	char *bytes;
};

// READING --request--> WAITING --page--> SENDING --sent--> LEAVING: it has everything, and closes its end, or is closed.
enum stage { READING, WAITING, SENDING, LEAVING };

struct visitor {
	struct page_server *server;
	struct visitor *next; // that came later
	enum stage stage;
	uint32_t n_handles;
	uv_tcp_t tcp;
	uv_timer_t timer;
	uv_write_t write;
	uv_shutdown_t shutdown;
	bool wants_head;
	bool has_ended; // its side of the connection
	bool is_closing;
	struct page *page; // that it is sent
	size_t n_head;
	char head[HTTP_HEAD_MAX_BYTES]; // of its request
	char text[TEXT_BYTES]; // of the answer, before the page
};

struct page_server {
	struct page_server_config config;
	uv_tcp_t listener;
	uv_timer_t retry; // when there was no memory for a visitor
	uint32_t n_handles;
	uint32_t n_visitors;
	struct visitor *visitors;
	struct page *page; // the last one; NULL: there is none, or it could not be made
	bool is_wanted;
	uint64_t published_ms; // 0: never
};

static void page_unref(struct page *p)
{
	if (p == NULL || --p->n_users > 0)
		return;
	free(p->bytes); // the C library's
	memory_free(p);
}

// ---- closing ----

static void on_closed(uv_handle_t *handle)
{
	struct visitor *v = handle->data;
	if (--v->n_handles > 0)
		return;
	page_unref(v->page);
	memory_free(v);
}

static void close_visitor(struct visitor *v)
{
	struct visitor **at = &v->server->visitors;
	if (v->is_closing)
		return;
	v->is_closing = true;
	while (*at != v)
		at = &(*at)->next;
	*at = v->next;
	v->server->n_visitors--;
	uv_close((uv_handle_t *)&v->tcp, on_closed);
	uv_close((uv_handle_t *)&v->timer, on_closed);
}

static void on_timeout(uv_timer_t *timer)
{
	close_visitor(timer->data);
}

// ---- answering ----

static void on_shutdown(uv_shutdown_t *request, int code)
{
	struct visitor *v = request->data;
	if (code != 0 || v->has_ended)
		close_visitor(v);
}

// Closing at once would take the answer from a visitor that still sends something.
static void on_sent(uv_write_t *write, int code)
{
	struct visitor *v = write->data;
	if (v->is_closing)
		return;
	v->stage = LEAVING;
	uv_timer_start(&v->timer, on_timeout, LEAVE_MS, 0);
	if (code != 0 || uv_shutdown(&v->shutdown, (uv_stream_t *)&v->tcp, on_shutdown) != 0)
		close_visitor(v);
}

static void send_answer(struct visitor *v, const char *status, const char *type, size_t n_body)
{
	size_t n_text = strlen(v->text); // a short body, which the caller has put there
	char body[TEXT_BYTES];
	memcpy(body, v->text, n_text + 1);
	(void)text_format(v->text, sizeof v->text,
	                  "HTTP/1.1 %s\r\nContent-Type: %s\r\nContent-Length: %zu\r\nConnection: close\r\n\r\n%s", status,
	                  type, n_body + n_text, v->wants_head ? "" : body);
	uv_buf_t parts[] = { uv_buf_init(v->text, (unsigned)strlen(v->text)), { 0 } };
	bool has_page = v->page != NULL && !v->wants_head;
	if (has_page)
		parts[1] = uv_buf_init(v->page->bytes, (unsigned)v->page->n);
	v->stage = SENDING;
	uv_timer_start(&v->timer, on_timeout, SEND_MS, 0);
	if (uv_write(&v->write, (uv_stream_t *)&v->tcp, parts, has_page ? 2 : 1, on_sent) != 0)
		close_visitor(v);
}

static void send_text(struct visitor *v, const char *status, const char *text)
{
	(void)text_format(v->text, sizeof v->text, "%.*s\n", ERROR_TEXT_BYTES, text);
	send_answer(v, status, "text/plain; charset=utf-8", 0);
}

static void send_page(struct visitor *v)
{
	v->page = v->server->page;
	if (v->page == NULL) {
		send_text(v, "503 Service Unavailable", "out of memory");
		return;
	}
	v->page->n_users++;
	send_answer(v, "200 OK", v->server->config.type, v->page->n);
}

void page_server_publish(struct page_server *s, char *bytes, size_t n)
{
	struct page *page = bytes != NULL ? memory_array(1, sizeof *page) : NULL;
	if (page != NULL)
		*page = (struct page){ .n_users = 1, .n = n, .bytes = bytes };
	else
		free(bytes);
	page_unref(s->page);
	s->page = page;
	s->is_wanted = false;
	uv_update_time(s->listener.loop);
	s->published_ms = uv_now(s->listener.loop);
	struct visitor *next;
	for (struct visitor *v = s->visitors; v != NULL; v = next) {
		next = v->next; // it may be closed
		if (v->stage == WAITING)
			send_page(v);
	}
}

// ---- being asked ----

static void want_page(struct visitor *v)
{
	struct page_server *s = v->server;
	if (s->page != NULL && uv_now(s->listener.loop) - s->published_ms < s->config.shared_ms) {
		send_page(v);
		return;
	}
	v->stage = WAITING;
	uv_timer_stop(&v->timer);
	if (s->is_wanted)
		return;
	s->is_wanted = true;
	s->config.on_wanted(s, s->config.user);
}

static const struct page_check *find_check(const struct page_server *s, const struct http_request *r)
{
	for (uint32_t i = 0; i < s->config.n_checks; i++)
		if (http_request_is_for(r, s->config.checks[i].path))
			return &s->config.checks[i];
	return NULL;
}

static void send_check(struct visitor *v, const struct page_check *check)
{
	const char *problem = check->find_problem(v->server->config.user);
	send_text(v, problem == NULL ? "200 OK" : "503 Service Unavailable", problem == NULL ? "ok" : problem);
}

static void take_request(struct visitor *v)
{
	struct http_request r;
	enum http_outcome outcome = http_request_parse(v->head, v->n_head, &r);
	char text[128];
	if (outcome == HTTP_MORE && v->n_head < sizeof v->head)
		return;
	if (outcome == HTTP_MORE) {
		send_text(v, "431 Request Header Fields Too Large", "the request is too long");
		return;
	}
	if (outcome == HTTP_BAD) {
		send_text(v, "400 Bad Request", "this is not an HTTP/1 request; TLS is not spoken here");
		return;
	}
	v->wants_head = r.is_head;
	(void)text_format(text, sizeof text, "there is only %s here", v->server->config.path);
	const struct page_check *check = find_check(v->server, &r);
	if (check == NULL && !http_request_is_for(&r, v->server->config.path))
		send_text(v, "404 Not Found", text);
	else if (!r.is_get && !r.is_head)
		send_text(v, "405 Method Not Allowed\r\nAllow: GET, HEAD", "only GET and HEAD are allowed");
	else if (check != NULL)
		send_check(v, check);
	else
		want_page(v);
}

// What comes after the request is thrown away.
static void on_alloc(uv_handle_t *handle, size_t suggested, uv_buf_t *buf)
{
	static char nowhere[4096];
	struct visitor *v = handle->data;
	*buf = v->stage == READING ? uv_buf_init(v->head + v->n_head, (unsigned)(sizeof v->head - v->n_head))
	                           : uv_buf_init(nowhere, sizeof nowhere);
}

static void on_read(uv_stream_t *stream, ssize_t n, const uv_buf_t *buf)
{
	struct visitor *v = stream->data;
	v->has_ended = n == UV_EOF;
	if (n < 0 && !(v->has_ended && (v->stage == WAITING || v->stage == SENDING))) {
		close_visitor(v);
	} else if (n > 0 && v->stage == READING) {
		v->n_head += (size_t)n;
		take_request(v);
	}
}

// ---- coming ----

// The first one that has not asked yet, or has been answered, makes room.
static bool make_room(struct page_server *s)
{
	struct visitor *v = s->visitors;
	if (s->n_visitors < PAGE_VISITORS_MAX)
		return true;
	while (v != NULL && v->stage != READING && v->stage != LEAVING)
		v = v->next;
	if (v != NULL)
		close_visitor(v);
	return v != NULL;
}

static void add_visitor(struct page_server *s, struct visitor *v)
{
	struct visitor **end = &s->visitors;
	while (*end != NULL)
		end = &(*end)->next;
	*end = v;
	s->n_visitors++;
}

static void on_retry(uv_timer_t *timer);

static void on_connection(uv_stream_t *listener, int code)
{
	struct page_server *s = listener->data;
	if (code != 0)
		return;
	struct visitor *v = memory_array(1, sizeof *v);
	if (v == NULL) { // libuv keeps the connection, and accepts no other until then
		uv_timer_start(&s->retry, on_retry, RETRY_MS, 0);
		return;
	}
	bool has_room = make_room(s);
	v->server = s;
	v->n_handles = 2;
	v->tcp.data = v->timer.data = v->write.data = v->shutdown.data = v;
	uv_tcp_init(listener->loop, &v->tcp);
	uv_timer_init(listener->loop, &v->timer);
	add_visitor(s, v);
	uv_timer_start(&v->timer, on_timeout, s->config.read_ms, 0);
	if (uv_accept(listener, (uv_stream_t *)&v->tcp) != 0 || !has_room ||
	    uv_read_start((uv_stream_t *)&v->tcp, on_alloc, on_read) != 0)
		close_visitor(v);
}

static void on_retry(uv_timer_t *timer)
{
	struct page_server *s = timer->data;
	on_connection((uv_stream_t *)&s->listener, 0);
}

static int listen_at(struct page_server *s)
{
	struct sockaddr_storage where;
	char text[IP_ADDR_TEXT_BYTES];
	ip_addr_format(&s->config.addr, text);
	if (ip_addr_is_v4(&s->config.addr))
		uv_ip4_addr(text, s->config.port, (struct sockaddr_in *)&where);
	else
		uv_ip6_addr(text, s->config.port, (struct sockaddr_in6 *)&where);
	int code = uv_tcp_bind(&s->listener, (const struct sockaddr *)&where, 0);
	return code == 0 ? uv_listen((uv_stream_t *)&s->listener, BACKLOG, on_connection) : code;
}

static void on_server_closed(uv_handle_t *handle)
{
	struct page_server *s = handle->data;
	if (--s->n_handles > 0)
		return;
	page_unref(s->page);
	memory_free(s);
}

void page_server_destroy(struct page_server *s)
{
	if (s == NULL)
		return;
	while (s->visitors != NULL)
		close_visitor(s->visitors);
	uv_close((uv_handle_t *)&s->listener, on_server_closed);
	uv_close((uv_handle_t *)&s->retry, on_server_closed);
}

int page_server_create(uv_loop_t *loop, const struct page_server_config *config, struct page_server **ret_server,
                       struct error *err)
{
	char text[IP_ENDPOINT_TEXT_BYTES];
	struct page_server *s = memory_array(1, sizeof *s);
	if (s == NULL)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	s->config = *config;
	s->n_handles = 2;
	s->listener.data = s->retry.data = s;
	uv_tcp_init(loop, &s->listener);
	uv_timer_init(loop, &s->retry);
	int code = listen_at(s);
	if (code == 0) {
		*ret_server = s;
		return 0;
	}
	page_server_destroy(s);
	return error_set(err, ERR_IO, "%s: %s", ip_endpoint_format(&config->addr, config->port, text), uv_strerror(code));
}
