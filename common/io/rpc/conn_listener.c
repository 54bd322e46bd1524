// Accepts connections. Those over TCP are nobody until they have shown a certificate: they have no user, little time, and
// go first when there are too many.
#include <errno.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "common/base/check.h"
#include "common/base/memory.h"
#include "common/io/rpc/conn_parts.h"
#include "common/io/os/socket_address.h"
#include "common/io/os/log.h"

#define HANDSHAKE_NICE 10 // handshakes can wait, and the loop cannot
#define BACKLOG 4096 // all hosts come at a time when the leader has changed
#define ACCEPTS_PER_TURN 128 // of the loop; some 10 us each
#define PAUSE_MS 100 // when there is no memory or descriptor for another one
#define LOG_EVERY_MS 1000

static void release(struct conn_listener *l)
{
	if (l->n_open_handles > 0 || l->n_conns > 0)
		return;
	workers_destroy(l->workers);
	credentials_unref(l->config.credentials);
	memory_free(l);
}

// ---- those that are nobody yet ----

// A port that everybody can reach must not fill the log.
static void log_refusal(struct conn_listener *l, const struct conn *c)
{
	uint64_t now = uv_now(l->loop);
	if (l->logged_ms != 0 && now - l->logged_ms < LOG_EVERY_MS) {
		l->n_unlogged++;
		return;
	}
	log_warn("connection-refused", "peer=%s unlogged=%llu text=\"%s\"", c->peer, (unsigned long long)l->n_unlogged,
	         c->reason.text);
	l->logged_ms = now;
	l->n_unlogged = 0;
}

static void count_refusal(struct conn_listener *l, const struct conn *c)
{
	l->turns.n_turned_away += c->reason.code == ERR_NOT_LEADER;
	if (l->is_stopping || c->reason.code == ERR_NOT_LEADER)
		return;
	if (c->reason.code == ERR_LIMIT)
		l->refusals.n_full++;
	else if (c->reason.code == ERR_DENIED)
		l->refusals.n_denied++;
	else if (c->reason.code == ERR_TIMEOUT)
		l->refusals.n_slow++;
	else
		l->refusals.n_garbled++;
	log_refusal(l, c);
	if (l->config.on_refused != NULL)
		l->config.on_refused(c->peer, &c->reason, l->config.user);
}

void conn_listener_forget(struct conn *c)
{
	struct conn_listener *l = c->listener;
	if (l == NULL)
		return;
	if (c->state == CONN_WAITING && c->list != &l->arriving && c->reason.code != ERR_LIMIT) {
		conn_turns_remove(c);
		l->turns.n_left += c->reason.code != ERR_TIMEOUT && !l->is_stopping;
	} else if (c->state == CONN_WAITING || c->state == CONN_SECURING) {
		conn_turns_remove(c);
		if (c->reason.code == ERR_NOT_LEADER) // it costs little, and every client looks for the leader in this way
			conn_turns_refund(c);
		count_refusal(l, c);
	} else if (c->reason.code == ERR_MALFORMED) {
		l->refusals.n_bad_frames++;
		log_refusal(l, c);
	}
	if (c->list != NULL) // deferred
		conn_turns_remove(c);
}

void conn_listener_release(struct conn *c)
{
	if (c->listener == NULL)
		return;
	c->listener->n_conns--;
	release(c->listener);
}

void conn_listener_admit(struct conn *c)
{
	struct conn_listener *l = c->listener;
	if (c->is_newcomer) // it has proven nothing
		conn_turns_remove(c);
	else
		conn_turns_on_secured(c);
	c->handler = c->is_newcomer ? &l->config.newcomers->handler : l->config.handler;
	conn_open(c);
	(void)conn_send(c, &(struct message){ .type = MESSAGE_PING }); // the first word, for which the client waits
	(c->is_newcomer ? l->config.newcomers->on_accept : l->config.on_accept)(c, l->config.user);
}

// ---- accepting ----

static void name_peer(struct conn *c)
{
	struct sockaddr_storage where;
	int n = sizeof where;
	char text[64] = "?";
	if (uv_tcp_getpeername(&c->socket.tcp, (struct sockaddr *)&where, &n) != 0) {
		(void)text_format(c->peer, sizeof c->peer, "?");
		return;
	}
	bool is_v4 = where.ss_family == AF_INET;
	if (is_v4)
		uv_ip4_name((struct sockaddr_in *)&where, text, sizeof text);
	else
		uv_ip6_name((struct sockaddr_in6 *)&where, text, sizeof text);
	unsigned port =
		ntohs(is_v4 ? ((struct sockaddr_in *)&where)->sin_port : ((struct sockaddr_in6 *)&where)->sin6_port);
	c->addr = socket_address_ip(&where);
	(void)text_format(c->peer, sizeof c->peer, is_v4 ? "%s:%u" : "[%s]:%u", text, port);
}

// Makes room by closing the one that has taken longest to show who it is. Is there room?
static bool make_room(struct conn_listener *l)
{
	if (l->n_conns <= l->config.max_conns)
		return true;
	struct conn *first = conn_turns_first(l);
	if (first == NULL)
		return false;
	conn_fail(first, ERR_LIMIT, "there are too many connections, and this one has not authenticated yet");
	return true;
}

static void open_pipe(struct conn_listener *l, struct conn *c)
{
	(void)text_format(c->peer, sizeof c->peer, "%s", l->address);
	c->handler = l->config.handler;
	conn_open(c);
	l->config.on_accept(c, l->config.user);
}

// Takes the descriptor. Without a handler: nobody is told of the connection before it is let in.
static bool take(struct conn_listener *l, int fd)
{
	struct conn *c = conn_create(l->loop, l->is_pipe, NULL, NULL);
	if (c == NULL) {
		close(fd);
		return false;
	}
	int code = l->is_pipe ? uv_pipe_open(&c->socket.pipe, fd) : uv_tcp_open(&c->socket.tcp, fd);
	if (code != 0)
		close(fd);
	c->listener = l;
	l->n_conns++;
	if (code != 0) {
		conn_fail(c, ERR_IO, uv_strerror(code));
	} else if (!make_room(l)) {
		l->refusals.n_full++;
		conn_fail(c, ERR_LIMIT, "too many connections");
	} else if (l->is_pipe) {
		open_pipe(l, c);
	} else {
		name_peer(c);
		conn_turns_add(l, c);
	}
	return true;
}

// The kernel keeps those that come meanwhile. libuv's own way to accept does not come back to them by itself, or tries for ever.
static void pause_accepting(struct conn_listener *l, int reason)
{
	uint64_t now = uv_now(l->loop);
	l->turns.n_pauses++;
	l->paused_ms = now;
	uv_poll_stop(&l->poll);
	if (l->pause_logged_ms != 0 && now - l->pause_logged_ms < LOG_EVERY_MS)
		return;
	l->pause_logged_ms = now;
	log_warn("connections-not-accepted", "address=%s text=\"%s\"", l->address, strerror(reason));
}

static void on_incoming(uv_poll_t *poll, int status, int events)
{
	struct conn_listener *l = poll->data;
	for (uint32_t i = 0; i < ACCEPTS_PER_TURN && !l->is_stopping; i++) {
		int fd = accept4(l->fd, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
		if (fd < 0 && (errno == EAGAIN || errno == EWOULDBLOCK))
			return;
		bool is_short = fd < 0 && (errno == EMFILE || errno == ENFILE || errno == ENOBUFS || errno == ENOMEM);
		if (is_short || (fd >= 0 && !take(l, fd))) {
			pause_accepting(l, is_short ? errno : ENOMEM);
			return;
		}
	}
}

static void on_turn(uv_prepare_t *turn)
{
	struct conn_listener *l = turn->data;
	conn_slices_begin_turn(l);
	if (l->paused_ms != 0 && uv_now(l->loop) - l->paused_ms >= PAUSE_MS &&
	    uv_poll_start(&l->poll, UV_READABLE, on_incoming) == 0)
		l->paused_ms = 0;
	conn_turns_step(l);
}

// A socket file that nobody listens on is left over from a process that died.
static bool remove_stale_socket(const char *path)
{
	struct sockaddr_un where = { .sun_family = AF_UNIX };
	if (!text_copy(where.sun_path, sizeof where.sun_path, path))
		return false;
	int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
	if (fd < 0)
		return false;
	bool is_stale = connect(fd, (struct sockaddr *)&where, sizeof where) != 0 && errno == ECONNREFUSED;
	close(fd);
	return is_stale && unlink(path) == 0;
}

static int bind_pipe(struct conn_listener *l)
{
	struct sockaddr_un where = { .sun_family = AF_UNIX };
	if (!text_copy(where.sun_path, sizeof where.sun_path, l->address))
		return ENAMETOOLONG;
	if (bind(l->fd, (struct sockaddr *)&where, sizeof where) == 0)
		return 0;
	if (errno == EADDRINUSE && remove_stale_socket(l->address))
		return bind(l->fd, (struct sockaddr *)&where, sizeof where) == 0 ? 0 : errno;
	return errno;
}

static int bind_tcp(int fd, const struct sockaddr_storage *where)
{
	int on = 1;
	socklen_t n = where->ss_family == AF_INET ? sizeof(struct sockaddr_in) : sizeof(struct sockaddr_in6);
	if (setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) != 0 ||
	    bind(fd, (const struct sockaddr *)where, n) != 0)
		return errno;
	return 0;
}

// 0, or an errno.
static int listen_on(struct conn_listener *l, const struct sockaddr_storage *where)
{
	l->fd = socket(l->is_pipe ? AF_UNIX : where->ss_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	if (l->fd < 0)
		return errno;
	int code = l->is_pipe ? bind_pipe(l) : bind_tcp(l->fd, where);
	if (code == 0 && listen(l->fd, BACKLOG) != 0)
		code = errno;
	if (code != 0)
		close(l->fd);
	return code;
}

static int fail_to_listen(struct error *err, enum error_code code, const char *address, int cause)
{
	return error_set(err, code, "cannot listen on %s: %s", address,
	                 cause == EADDRNOTAVAIL ? "no such address here" : uv_strerror(uv_translate_sys_error(cause)));
}

int conn_listener_check(const char *address, struct error *err)
{
	struct sockaddr_storage where;
	if (conn_parse_address(address, &where, err) != 0)
		return ERR_INVALID;
	const int fd = socket(where.ss_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
	const int cause = fd < 0 ? errno : bind_tcp(fd, &where);
	if (fd >= 0)
		close(fd);
	return cause == 0 ? 0 : fail_to_listen(err, cause == EADDRINUSE ? ERR_CONFLICT : ERR_IO, address, cause);
}

static void on_handle_closed(uv_handle_t *handle)
{
	struct conn_listener *l = handle->data;
	l->n_open_handles--;
	release(l);
}

static void start(struct conn_listener *l)
{
	CHECK(uv_poll_init(l->loop, &l->poll, l->fd) == 0 && uv_prepare_init(l->loop, &l->turn) == 0 &&
	      uv_timer_init(l->loop, &l->wake) == 0);
	l->poll.data = l->turn.data = l->wake.data = l;
	l->n_open_handles = 3;
	CHECK(uv_poll_start(&l->poll, UV_READABLE, on_incoming) == 0);
	uv_prepare_start(&l->turn, on_turn);
}

int conn_listener_create(uv_loop_t *loop, const struct conn_listener_config *config,
                         struct conn_listener **ret_listener, struct error *err)
{
	struct sockaddr_storage where;
	bool is_pipe = conn_is_path(config->address);
	if (!is_pipe && conn_parse_address(config->address, &where, err) != 0)
		return ERR_INVALID;
	CHECK(is_pipe || config->credentials != NULL);
	struct conn_listener *l = memory_array(1, sizeof *l);
	if (l == NULL || !text_copy(l->address, sizeof l->address, config->address)) {
		memory_free(l);
		return error_set(err, ERR_INVALID, "%s: too long for a socket's path", config->address);
	}
	l->loop = loop;
	l->config = *config;
	l->config.address = l->address;
	l->is_pipe = is_pipe;
	l->slot_ms = CONN_SLOT_MS;
	l->config.credentials = is_pipe ? NULL : credentials_ref(config->credentials);
	if (config->n_threads > 0 && workers_create(loop, config->n_threads, HANDSHAKE_NICE, &l->workers) != 0) {
		release(l);
		return error_set(err, ERR_NO_MEMORY, "cannot start the connection threads");
	}
	int code = listen_on(l, &where);
	if (code != 0) {
		(void)fail_to_listen(err, ERR_IO, config->address, code);
		release(l);
		return ERR_IO;
	}
	start(l);
	*ret_listener = l;
	return 0;
}

// Those that have not shown yet who they are nobody knows of, so nobody else would close them.
void conn_listener_destroy(struct conn_listener *l)
{
	if (l == NULL)
		return;
	l->is_stopping = true;
	for (struct conn *c; (c = conn_turns_first(l)) != NULL;)
		conn_close(c);
	if (l->is_pipe)
		unlink(l->address);
	uv_close((uv_handle_t *)&l->poll, on_handle_closed);
	close(l->fd); // at once: the address may be wanted again
	uv_close((uv_handle_t *)&l->turn, on_handle_closed);
	uv_close((uv_handle_t *)&l->wake, on_handle_closed);
}

struct conn_refusals conn_listener_refusals(const struct conn_listener *l)
{
	return l->refusals;
}

struct conn_turns conn_listener_turns(const struct conn_listener *l)
{
	struct conn_turns turns = l->turns;
	turns.n_waiting = conn_turns_n_waiting(l);
	turns.longest_ms = conn_turns_longest_ms(l);
	return turns;
}
