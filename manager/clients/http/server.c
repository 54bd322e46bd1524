// Connections, from accept to close.
#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "manager/clients/http/connection.h"

enum { SWEEP_MS = 100, LINGER_MS = 5000, ACCEPTS_PER_ITERATION = 16, TLS_HANDSHAKE_RECORD = 22, UNTRUSTED_PART = 8 };
#define CONNECTION_STATE_BYTES 4096 // ours, the library's and the handler's

// ---- the library's loop iterations ----

static void run_library(uv_idle_t *again)
{
	struct http_server *s = again->data;
	MHD_UNSIGNED_LONG_LONG ms;
	uv_idle_stop(again);
	(void)MHD_run(s->daemon);
	if (MHD_get_timeout(s->daemon, &ms) == MHD_YES) // it has no deadlines of its own, so this means now
		uv_idle_start(again, run_library);
}

static void on_events(uv_poll_t *poll, int status, int events)
{
	struct http_server *s = poll->data;
	run_library(&s->again);
}

void http_connection_wake(struct http_connection *c)
{
	if (c->is_suspended)
		MHD_resume_connection(c->library);
	c->is_suspended = false;
	uv_idle_start(&c->server->again, run_library);
}

// ---- closing ----

static void on_connection_closed(uv_handle_t *handle)
{
	memory_free(handle->data);
}

void http_connection_drop(struct http_connection *c)
{
	if (!c->is_dropped) {
		TAILQ_REMOVE(&c->server->connections, c, link);
		c->server->counters.n_connections--;
	}
	c->is_dropped = true;
	c->stage = HTTP_CLOSING;
	uv_poll_stop(&c->poll);
	(void)shutdown(c->fd, SHUT_RDWR);
	if (c->library != nullptr) {
		http_connection_wake(c); // on_library_notice comes back here
		return;
	}
	uv_close((uv_handle_t *)&c->poll, on_connection_closed);
	close(c->fd);
}

static void on_leftovers(uv_poll_t *poll, int status, int events)
{
	struct http_connection *c = poll->data;
	char discarded[1 << 16];
	const ssize_t n = recv(c->fd, discarded, sizeof discarded, 0);
	if (status != 0 || n == 0 || (n < 0 && errno != EAGAIN))
		http_connection_drop(c);
}

// The library misses the end of the peer's stream if that comes together with data, or during a suspension. The peer
// may still want its answer.
static void on_peer_ended(uv_poll_t *poll, int status, int events)
{
	struct http_connection *c = poll->data;
	uv_poll_stop(poll);
	c->has_peer_ended = true;
	http_connection_enter(c, c->stage);
}

void http_connection_enter(struct http_connection *c, enum http_stage stage)
{
	const struct http_server_config *config = &c->server->config;
	const uint32_t allowed_ms[] = {
		[HTTP_SILENT] = config->request_ms, [HTTP_HEAD] = config->request_ms,   [HTTP_BODY] = config->request_ms,
		[HTTP_SENDING] = config->send_ms,   [HTTP_STREAMING] = config->send_ms, [HTTP_IDLE] = HTTP_IDLE_MS,
		[HTTP_CLOSING] = LINGER_MS
	};
	const bool is_abandoned = c->has_peer_ended && stage != HTTP_SENDING;
	if (stage == HTTP_CLOSING)
		(void)shutdown(c->fd, SHUT_WR);
	if (stage == HTTP_CLOSING && c->library == nullptr)
		uv_poll_start(&c->poll, UV_READABLE, on_leftovers);
	c->stage = stage;
	c->deadline_ms = stage == HTTP_DECIDING ? 0 : uv_now(c->poll.loop) + (is_abandoned ? LINGER_MS : allowed_ms[stage]);
}

void http_connection_refuse(struct http_connection *c, unsigned status, const char *why)
{
	const struct http_server_config *config = &c->server->config;
	config->handler.on_refusal(&c->request, status, why, config->user);
	if (c->stage != HTTP_CLOSING)
		http_connection_drop(c);
}

// ---- opening ----

static void on_library_notice(void *user, struct MHD_Connection *library, void **context,
                              enum MHD_ConnectionNotificationCode what)
{
	struct http_server *s = user;
	struct http_connection *c = *context;
	if (what == MHD_CONNECTION_NOTIFY_STARTED) { // version 1.0 says so only in its next loop iteration
		const union MHD_ConnectionInfo *info = MHD_get_connection_info(library, MHD_CONNECTION_INFO_CONNECTION_FD);
		c = info != nullptr ? TAILQ_LAST(&s->connections, http_connections) : nullptr;
		while (c != nullptr && c->library_fd != info->connect_fd)
			c = TAILQ_PREV(c, http_connections, link);
		*context = c;
		if (c != nullptr) {
			c->library = library;
			c->library_fd = -1;
		}
	} else if (c != nullptr) {
		http_on_completed(s, library, context, MHD_REQUEST_TERMINATED_WITH_ERROR);
		c->library = nullptr;
		if (c->is_dropped)
			http_connection_drop(c);
		else
			http_connection_enter(c, HTTP_CLOSING);
	}
}

static void hand_over(struct http_connection *c)
{
	const struct sockaddr_in6 unused = { .sin6_family = AF_INET6 };
	uv_poll_start(&c->poll, UV_DISCONNECT, on_peer_ended);
	c->stage = HTTP_HEAD;
	c->library_fd = fcntl(c->fd, F_DUPFD_CLOEXEC, 0);
	if (c->library_fd >= 0 && MHD_add_connection(c->server->daemon, c->library_fd, (const struct sockaddr *)&unused,
	                                             sizeof unused) == MHD_YES)
		http_connection_wake(c);
	else
		http_connection_drop(c);
}

static void on_first_byte(uv_poll_t *poll, int status, int events)
{
	struct http_connection *c = poll->data;
	const bool has_tls = c->server->config.tls != nullptr;
	uint8_t byte = 0;
	if (recv(c->fd, &byte, 1, MSG_PEEK) != 1)
		http_connection_drop(c);
	else if (has_tls == (byte == TLS_HANDSHAKE_RECORD))
		hand_over(c);
	else
		http_connection_refuse(c, 400,
		                       has_tls ? "this port serves HTTPS: use https:// in the URL"
		                               : "this is not an HTTP/1 request; TLS is not spoken here");
}

// Chooses a connection to close. Without `is_full`, the first untrusted connections are spared, because their peers may
// be about to authenticate.
static struct http_connection *find_victim(const struct http_server *s, bool is_full)
{
	struct http_connection *untrusted = nullptr;
	struct http_connection *idle = nullptr;
	uint32_t n_untrusted = 0;
	for (struct http_connection *c = TAILQ_FIRST(&s->connections); c != nullptr; c = TAILQ_NEXT(c, link)) {
		if (c->stage == HTTP_CLOSING)
			return c;
		if (!c->request.is_trusted && c->stage != HTTP_DECIDING) {
			untrusted = untrusted != nullptr ? untrusted : c;
			if (++n_untrusted > s->config.n_connections_max / UNTRUSTED_PART)
				return untrusted;
		} else if (idle == nullptr && (c->stage == HTTP_IDLE || c->stage == HTTP_HEAD)) {
			idle = c;
		}
	}
	if (idle != nullptr)
		return idle;
	return is_full ? untrusted : nullptr;
}

static bool displace_connection(struct http_server *s, bool is_full)
{
	struct http_connection *victim = find_victim(s, is_full);
	s->counters.n_displaced += victim != nullptr || is_full;
	if (victim != nullptr)
		http_connection_drop(victim);
	return victim != nullptr;
}

static bool make_room(struct http_server *s)
{
	const struct http_handler *handler = &s->config.handler;
	if (s->counters.n_connections >= s->config.n_connections_max)
		return displace_connection(s, true);
	if (handler->is_short_of_memory != nullptr && handler->is_short_of_memory(s->config.user))
		(void)displace_connection(s, false);
	return true;
}

bool http_server_close_spare(struct http_server *s)
{
	const uint32_t n_before = s->counters.n_connections;
	while (displace_connection(s, false))
		continue;
	return s->counters.n_connections < n_before;
}

static void add_connection(struct http_server *s, int fd, const struct sockaddr_storage *from)
{
	struct http_connection *c = make_room(s) ? memory_array(1, sizeof *c) : nullptr;
	if (c == nullptr || uv_poll_init(s->sweep.loop, &c->poll, fd) != 0) {
		memory_free(c);
		close(fd);
		return;
	}
	c->server = s;
	c->fd = fd;
	c->library_fd = -1;
	c->poll.data = c;
	if (from->ss_family == AF_INET)
		c->request.peer = ip_addr_from_v4(((const struct sockaddr_in *)from)->sin_addr.s_addr);
	else if (from->ss_family == AF_INET6)
		memcpy(c->request.peer.bytes, &((const struct sockaddr_in6 *)from)->sin6_addr, sizeof c->request.peer.bytes);
	TAILQ_INSERT_TAIL(&s->connections, c, link);
	s->counters.n_connections++;
	http_connection_enter(c, HTTP_SILENT);
	uv_poll_start(&c->poll, UV_READABLE, on_first_byte);
}

static void on_sweep(uv_timer_t *timer);

static void on_acceptable(uv_poll_t *poll, int status, int events)
{
	struct http_server *s = poll->data;
	if (!uv_is_active((uv_handle_t *)&s->sweep))
		uv_timer_start(&s->sweep, on_sweep, SWEEP_MS, SWEEP_MS);
	for (int i = 0; i < ACCEPTS_PER_ITERATION; i++) {
		struct sockaddr_storage from = {};
		const int fd = accept4(s->config.listener, (struct sockaddr *)&from, &(socklen_t){ sizeof from }, SOCK_CLOEXEC);
		if (fd < 0) {
			if (errno != EAGAIN && errno != ECONNABORTED) // descriptors or memory are short: the sweep tries again
				uv_poll_stop(poll);
			return;
		}
		add_connection(s, fd, &from);
	}
}

static void on_sweep(uv_timer_t *timer)
{
	struct http_server *s = timer->data;
	struct http_connection *next;
	for (struct http_connection *c = TAILQ_FIRST(&s->connections); c != nullptr; c = next) {
		next = TAILQ_NEXT(c, link);
		const bool is_late = c->deadline_ms != 0 && uv_now(timer->loop) >= c->deadline_ms;
		if (!is_late && !(c->stage == HTTP_STREAMING && c->has_peer_ended))
			continue;
		if (c->library != nullptr && (c->stage == HTTP_HEAD || c->stage == HTTP_BODY))
			http_connection_refuse(c, 408, "the request did not arrive in time");
		else
			http_connection_drop(c);
	}
	if (s->config.listener >= 0 && !uv_is_active((uv_handle_t *)&s->listener))
		uv_poll_start(&s->listener, UV_READABLE, on_acceptable);
	if (TAILQ_EMPTY(&s->connections))
		uv_timer_stop(timer);
}

// ---- the server ----

static struct MHD_Daemon *start_library(struct http_server *s, const struct http_tls *tls)
{
	const struct MHD_OptionItem none = { .option = MHD_OPTION_END };
	const unsigned flags =
		MHD_USE_EPOLL | MHD_USE_NO_LISTEN_SOCKET | MHD_ALLOW_SUSPEND_RESUME | (tls != nullptr ? MHD_USE_TLS : 0);
	// clang-format off
	return MHD_start_daemon(flags, 0, nullptr, nullptr, http_on_progress, s,
	                        MHD_OPTION_URI_LOG_CALLBACK, http_on_target, s,
	                        MHD_OPTION_NOTIFY_COMPLETED, http_on_completed, s,
	                        MHD_OPTION_NOTIFY_CONNECTION, on_library_notice, s,
	                        MHD_OPTION_CONNECTION_LIMIT, (unsigned)INT32_MAX,
	                        MHD_OPTION_CONNECTION_MEMORY_LIMIT, (size_t)HTTP_BUFFER_BYTES,
	                        MHD_OPTION_ARRAY, tls != nullptr ? tls->options : &none,
	                        MHD_OPTION_END);
	// clang-format on
}

static void on_server_closed(uv_handle_t *handle)
{
	struct http_server *s = handle->data;
	if (--s->n_handles == 0)
		memory_free(s);
}

static int watch_fd(struct http_server *s, uv_poll_t *poll, int fd, uv_poll_cb on_readable)
{
	TRY(uv_poll_init(s->sweep.loop, poll, fd));
	poll->data = s;
	s->n_handles++;
	return uv_poll_start(poll, UV_READABLE, on_readable);
}

int http_server_create(uv_loop_t *loop, const struct http_server_config *config, struct http_server **ret_server,
                       struct error *err)
{
	struct http_server *s = memory_array(1, sizeof *s);
	if (s == nullptr) {
		close(config->listener);
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	}
	s->config = *config;
	TAILQ_INIT(&s->connections);
	uv_idle_init(loop, &s->again);
	uv_timer_init(loop, &s->sweep);
	s->again.data = s->sweep.data = s;
	s->n_handles = 2;
	s->daemon = start_library(s, config->tls);
	if (s->daemon == nullptr || watch_fd(s, &s->listener, config->listener, on_acceptable) != 0 ||
	    watch_fd(s, &s->events, MHD_get_daemon_info(s->daemon, MHD_DAEMON_INFO_EPOLL_FD)->epoll_fd, on_events) != 0) {
		error_set(err, ERR_IO, "the HTTP server cannot start: %s", strerror(errno));
		http_server_destroy(s);
		return ERR_IO;
	}
	*ret_server = s;
	return 0;
}

void http_server_stop_listening(struct http_server *s)
{
	if (s->config.listener < 0)
		return;
	if (s->listener.data != nullptr)
		uv_close((uv_handle_t *)&s->listener, on_server_closed);
	close(s->config.listener);
	s->config.listener = -1;
}

void http_server_destroy(struct http_server *s)
{
	if (s == nullptr)
		return;
	http_server_stop_listening(s);
	while (!TAILQ_EMPTY(&s->connections))
		http_connection_drop(TAILQ_FIRST(&s->connections));
	if (s->events.data != nullptr)
		uv_close((uv_handle_t *)&s->events, on_server_closed);
	if (s->daemon != nullptr) {
		(void)MHD_run(s->daemon); // it must see the resumed connections before it stops
		MHD_stop_daemon(s->daemon);
	}
	uv_close((uv_handle_t *)&s->again, on_server_closed);
	uv_close((uv_handle_t *)&s->sweep, on_server_closed);
}

struct http_server_counters http_server_counters(const struct http_server *s)
{
	return s->counters;
}

size_t http_server_connection_bytes(const struct http_server *s)
{
	return HTTP_BUFFER_BYTES + CONNECTION_STATE_BYTES + (s->config.tls != nullptr ? HTTP_TLS_SESSION_BYTES : 0);
}
