#include "common/io/rpc/conn_parts.h"
#include "common/io/rpc/conn_source.h"
#include "common/io/os/socket_address.h"

#include <string.h>

#include "common/base/bytes.h"
#include "common/base/check.h"
#include "common/base/memory.h"
#include "common/base/reason.h"
#include "common/io/os/log.h"
#include "common/io/os/periodic.h"
#include "common/model/stored_causes.h"

#define CLOSE_MS 1000 // for what is queued, once a close was asked for
#define ALIGNED_CONNS 64
#define HEAD_BYTES 2048 // a frame up to this size is one TLS record

struct frame_write {
	uv_write_t request;
	uint8_t *bytes;
};

// ---- closing ----

void conn_release(struct conn *c)
{
	if (--c->n_users > 0)
		return;
	if (c->handler != NULL)
		c->handler->on_close(c, &c->reason, c->user);
	conn_listener_release(c);
	tls_session_destroy(c->tls);
	memory_free(c->rx);
	memory_free(c);
}

static void on_handle_closed(uv_handle_t *handle)
{
	conn_release(handle->data);
}

static void close_now(struct conn *c)
{
	if (c->state == CONN_CLOSING)
		return;
	conn_listener_forget(c);
	c->state = CONN_CLOSING;
	uv_close(&c->socket.handle, on_handle_closed);
	uv_close((uv_handle_t *)&c->timer, on_handle_closed);
}

void conn_fail(struct conn *c, enum error_code code, const char *text)
{
	if (c->state == CONN_CLOSING)
		return;
	if (c->reason.code == 0)
		error_set(&c->reason, code, "%s", text);
	close_now(c);
}

void conn_close(struct conn *c)
{
	if (c->state == CONN_DRAINING || c->state == CONN_CLOSING)
		return;
	if (c->reason.code == 0)
		error_set(&c->reason, ERR_UNAVAILABLE, "closed by this side");
	if (c->state != CONN_OPEN || conn_queued_bytes(c) == 0) {
		close_now(c);
		return;
	}
	c->state = CONN_DRAINING;
	c->deadline_ms = uv_now(c->timer.loop) + CLOSE_MS;
	uv_read_stop(&c->socket.stream);
	conn_schedule(c);
}

// ---- liveness ----

static void on_timer(uv_timer_t *timer);
static int send_frame(struct conn *c, const uint8_t *bytes, size_t n);

// A listener with few peers pings them all in one wake-up. With many, such a burst would delay its other work.
static uint64_t ping_time(const struct conn *c)
{
	const bool is_aligned = c->listener != NULL && c->listener->n_conns <= ALIGNED_CONNS;
	const uint64_t delay_ms = is_aligned ? periodic_delay_ms(c->last_tx_ms, c->ping_ms) : c->ping_ms;
	return c->last_tx_ms + delay_ms + c->ping_pause_ms;
}

static uint64_t dead_time(const struct conn *c)
{
	const uint64_t usual = c->last_rx_ms + c->dead_ms;
	return usual > c->excused_until_ms ? usual : c->excused_until_ms;
}

static uint64_t next_time(const struct conn *c)
{
	uint64_t ping_at = ping_time(c);
	uint64_t dead_at = dead_time(c);
	if (c->state != CONN_OPEN)
		return c->deadline_ms;
	return ping_at < dead_at || c->is_paused ? ping_at : dead_at;
}

// When there is something to do again. While messages come and go it may be early, and then looks on.
void conn_schedule(struct conn *c)
{
	uint64_t now = uv_now(c->timer.loop);
	uint64_t at = next_time(c);
	if (c->state != CONN_CLOSING)
		uv_timer_start(&c->timer, on_timer, at > now ? at - now : 1, 0);
}

// A connection that is not being read would not see the message that ends a pause, so it announces none.
static void send_ping(struct conn *c)
{
	struct message ping = { .type = MESSAGE_PING };
	uint8_t *bytes;
	size_t n;
	if (c->handler->take_bookmark != NULL)
		ping.state_version = c->handler->take_bookmark(c, c->user);
	if (c->handler->ping_pause_ms != NULL && !c->is_paused)
		ping.pause_ms = c->handler->ping_pause_ms(c, c->user);
	if (message_encode(&ping, &bytes, &n) != 0)
		return;
	c->ping_pause_ms = ping.pause_ms;
	(void)send_frame(c, bytes, n);
	memory_free(bytes);
}

// Clients cannot announce a pause, since they would delay the detection of their own failure.
void conn_on_ping(struct conn *c, const struct message *ping)
{
	const uint32_t pause_ms = ping->pause_ms < CONN_PING_PAUSE_MAX_MS ? ping->pause_ms : CONN_PING_PAUSE_MAX_MS;
	const bool may_pause = c->listener == NULL;
	if (may_pause)
		c->excused_until_ms = pause_ms > 0 ? c->last_rx_ms + c->dead_ms + pause_ms : 0;
	if (ping->state_version != 0 && c->handler->on_bookmark != NULL)
		c->handler->on_bookmark(c, ping->state_version, c->user);
}

void conn_on_other_message(struct conn *c)
{
	const uint64_t latest_ms = uv_now(c->timer.loop) + c->dead_ms;
	if (c->listener != NULL)
		c->listener->message_ms = uv_now(c->timer.loop);
	if (c->ping_pause_ms == 0 && c->excused_until_ms <= latest_ms)
		return;
	c->ping_pause_ms = 0;
	if (c->excused_until_ms > latest_ms)
		c->excused_until_ms = latest_ms;
	conn_schedule(c);
}

// The verdict waits for one more turn of the loop: when this program did not run for a while, what the peer has said
// meanwhile is read in it.
static void check_peer(struct conn *c, uint64_t now)
{
	bool is_silent = now >= dead_time(c) && !conn_slices_is_deferred(c) && !c->is_paused;
	if (is_silent && c->is_suspect) {
		conn_fail(c, ERR_TIMEOUT, PEER_SILENT);
		return;
	}
	c->is_suspect = is_silent;
	if (now >= ping_time(c))
		send_ping(c);
	conn_schedule(c);
}

// Likewise.
static void check_handshake(struct conn *c)
{
	if (c->is_suspect)
		conn_fail(c, ERR_TIMEOUT, "no TLS handshake in time");
	c->is_suspect = true;
	conn_schedule(c);
}

static void on_timer(uv_timer_t *timer)
{
	struct conn *c = timer->data;
	uint64_t now = uv_now(timer->loop);
	if (c->state == CONN_OPEN && conn_slices_defers_ping(c))
		uv_timer_start(timer, on_timer, 1, 0);
	else if (c->state == CONN_OPEN)
		check_peer(c, now);
	else if (now < c->deadline_ms)
		conn_schedule(c);
	else if (c->state == CONN_CONNECTING)
		conn_fail(c, ERR_TIMEOUT, "no answer to the connection request");
	else if (c->state == CONN_WAITING)
		conn_turns_on_deadline(c);
	else if (c->state == CONN_SECURING)
		check_handshake(c);
	else
		close_now(c);
}

uint64_t conn_silent_ms(const struct conn *c)
{
	return uv_now(c->timer.loop) - c->last_rx_ms;
}

uint64_t conn_heard_ms(const struct conn *c)
{
	return c->last_rx_ms;
}

void conn_set_liveness(struct conn *c, uint32_t ping_ms, uint32_t dead_ms)
{
	c->ping_ms = ping_ms;
	c->dead_ms = dead_ms;
	conn_schedule(c);
}

// ---- sending ----

static void on_written(uv_write_t *request, int status)
{
	struct conn *c = request->handle->data;
	struct frame_write *w = (struct frame_write *)request;
	memory_free(w->bytes);
	memory_free(w);
	if (status == 0)
		c->last_tx_ms = uv_now(c->timer.loop);
	if (status != 0 && status != UV_ECANCELED)
		conn_fail(c, ERR_IO, uv_strerror(status));
	if (conn_queued_bytes(c) > 0)
		return;
	if (c->state == CONN_DRAINING)
		close_now(c);
	else if (c->state == CONN_OPEN && c->handler->on_drained != NULL)
		c->handler->on_drained(c, c->user);
}

// Takes the bytes, also when it fails. NULL: there was no memory for them.
static int write_out(struct conn *c, uint8_t *bytes, size_t n)
{
	struct frame_write *w = bytes != NULL ? memory_array(1, sizeof *w) : NULL;
	if (w == NULL) {
		memory_free(bytes);
		conn_fail(c, ERR_NO_MEMORY, "out of memory"); // what TLS has counted must be sent
		return ERR_NO_MEMORY;
	}
	w->bytes = bytes;
	uv_buf_t buf = uv_buf_init((char *)bytes, (unsigned)n);
	int code = uv_write(&w->request, &c->socket.stream, &buf, 1, on_written);
	if (code != 0) {
		memory_free(bytes);
		memory_free(w);
		conn_fail(c, ERR_IO, uv_strerror(code));
		return ERR_UNAVAILABLE;
	}
	c->last_tx_ms = uv_now(c->timer.loop);
	return 0;
}

void conn_flush(struct conn *c)
{
	size_t n;
	uint8_t *bytes = tls_session_take_output(c->tls, &n);
	if (bytes != NULL)
		(void)write_out(c, bytes, n);
}

void conn_write_plainly(struct conn *c, const uint8_t *bytes, size_t n)
{
	uint8_t *copy = memory_array(n, 1);
	if (copy != NULL)
		memcpy(copy, bytes, n);
	(void)write_out(c, copy, n);
}

static uint8_t *encrypt_frame(struct conn *c, const uint8_t *bytes, size_t n, size_t *ret_n)
{
	uint8_t head[HEAD_BYTES];
	size_t n_head = n < sizeof head - CONN_HEADER_BYTES ? n : sizeof head - CONN_HEADER_BYTES;
	store32(head, be32_from((uint32_t)n));
	memcpy(head + CONN_HEADER_BYTES, bytes, n_head);
	if (tls_session_write(c->tls, head, CONN_HEADER_BYTES + n_head) != 0 ||
	    (n > n_head && tls_session_write(c->tls, bytes + n_head, n - n_head) != 0))
		return NULL;
	return tls_session_take_output(c->tls, ret_n);
}

static uint8_t *copy_frame(const uint8_t *bytes, size_t n, size_t *ret_n)
{
	uint8_t *frame = memory_array(CONN_HEADER_BYTES + n, 1);
	if (frame == NULL)
		return NULL;
	store32(frame, be32_from((uint32_t)n));
	memcpy(frame + CONN_HEADER_BYTES, bytes, n);
	*ret_n = CONN_HEADER_BYTES + n;
	return frame;
}

static int send_frame(struct conn *c, const uint8_t *bytes, size_t n)
{
	size_t n_frame = 0;
	if (c->state != CONN_OPEN)
		return ERR_UNAVAILABLE;
	if (n > MESSAGE_MAX_BYTES)
		return ERR_LIMIT;
	if (conn_queued_bytes(c) + n > CONN_QUEUE_BYTES) {
		conn_fail(c, ERR_LIMIT, "the peer reads too slowly");
		return ERR_LIMIT;
	}
	uint8_t *frame = c->tls != NULL ? encrypt_frame(c, bytes, n, &n_frame) : copy_frame(bytes, n, &n_frame);
	return write_out(c, frame, n_frame);
}

int conn_send_bytes(struct conn *c, const uint8_t *bytes, size_t n)
{
	const int code = send_frame(c, bytes, n);
	if (code == 0)
		conn_on_other_message(c);
	return code;
}

int conn_send(struct conn *c, const struct message *m)
{
	uint8_t *bytes;
	size_t n;
	if (c->state != CONN_OPEN)
		return ERR_UNAVAILABLE;
	int code = message_encode(m, &bytes, &n);
	if (code != 0)
		return code;
	code = conn_send_bytes(c, bytes, n);
	memory_free(bytes);
	return code;
}

int conn_send_error(struct conn *c, uint64_t request_id, const struct error *err)
{
	return conn_send(c, &(struct message){ .type = MESSAGE_ERROR, .request_id = request_id, .error = *err });
}

size_t conn_queued_bytes(const struct conn *c)
{
	return uv_stream_get_write_queue_size(&c->socket.stream);
}

// ---- making ----

struct conn *conn_create(uv_loop_t *loop, bool is_pipe, const struct conn_handler *handler, void *user)
{
	struct conn *c = memory_array(1, sizeof *c);
	if (c == NULL)
		return NULL;
	c->rx = memory_array(CONN_RX_BYTES, 1);
	if (c->rx == NULL) {
		memory_free(c);
		return NULL;
	}
	c->rx_capacity = CONN_RX_BYTES;
	c->handler = handler;
	c->user = user;
	if (is_pipe) {
		CHECK(uv_pipe_init(loop, &c->socket.pipe, 0) == 0);
	} else {
		CHECK(uv_tcp_init(loop, &c->socket.tcp) == 0);
		uv_tcp_nodelay(&c->socket.tcp, 1);
	}
	CHECK(uv_timer_init(loop, &c->timer) == 0);
	c->socket.handle.data = c;
	c->timer.data = c;
	c->n_users = 2;
	c->ping_ms = CONN_PING_MS;
	c->dead_ms = CONN_DEAD_MS;
	return c;
}

int conn_add_tls(struct conn *c, struct credentials *credentials, bool is_server)
{
	c->tls = tls_session_create(credentials, is_server);
	return c->tls != NULL ? 0 : ERR_NO_MEMORY;
}

void conn_begin_securing(struct conn *c)
{
	c->state = CONN_SECURING;
	c->is_suspect = false;
	c->deadline_ms = uv_now(c->timer.loop) + CONN_SECURE_MS;
	conn_schedule(c);
}

void conn_open(struct conn *c)
{
	c->state = CONN_OPEN;
	c->is_suspect = false;
	c->last_rx_ms = c->last_tx_ms = uv_now(c->timer.loop);
	conn_schedule(c);
	if (c->tls == NULL)
		conn_start_reading(c);
	if (c->state == CONN_OPEN && c->listener == NULL && c->handler->on_open != NULL)
		c->handler->on_open(c, c->user);
}

static void fail_to_connect(struct conn *c, int status)
{
	if (status == UV_ECONNREFUSED)
		error_because(&c->reason, REASON_PORT_CLOSED, "%s", uv_strerror(status));
	else if (status == UV_EHOSTUNREACH || status == UV_ENETUNREACH)
		error_because(&c->reason, REASON_NO_ROUTE, "%s", uv_strerror(status));
	conn_fail(c, ERR_UNAVAILABLE, uv_strerror(status));
}

static void on_connected(uv_connect_t *request, int status)
{
	struct conn *c = request->handle->data;
	struct error err = { 0 };
	if (c->state != CONN_CONNECTING)
		return;
	if (status == 0 || status == UV_ECONNREFUSED)
		c->last_rx_ms = uv_now(c->timer.loop);
	if (status != 0) {
		fail_to_connect(c, status);
	} else if (c->tls == NULL) {
		conn_open(c);
	} else if (tls_session_receive(c->tls, NULL, 0, &err) != 0) {
		conn_fail(c, err.code, err.text);
	} else {
		conn_begin_securing(c);
		conn_start_reading(c);
		conn_flush(c);
	}
}

void conn_refresh(struct credentials *credentials)
{
	struct error err = { 0 };
	bool is_new;
	if (credentials_reload(credentials, &is_new, &err) != 0)
		log_warn("certificates-unusable", "text=\"%s\"", err.text);
	else if (is_new)
		log_info("certificates-loaded", "subject=%s until_s=%llu", credentials_certificate(credentials)->subject,
		         (unsigned long long)credentials_certificate(credentials)->until_s);
	if (log_is_enabled(LOG_WARN) && credentials_take_warning(credentials, &err))
		log_warn("certificate-ignored", "text=\"%s\"", err.text);
}

bool conn_is_path(const char *address)
{
	return address[0] == '/';
}

int conn_parse_address(const char *address, struct sockaddr_storage *ret_address, struct error *err)
{
	struct ip_addr addr;
	uint16_t port;
	int code = ip_endpoint_parse(address, &addr, &port, err);
	if (code != 0)
		return code;
	*ret_address = socket_address_of(&addr, port);
	return 0;
}

static struct ip_addr default_sources[2]; // IPv4 and IPv6

void conn_set_default_sources(const struct ip_addr *ip4, const struct ip_addr *ip6)
{
	default_sources[0] = *ip4;
	default_sources[1] = *ip6;
}

static int connect_tcp(struct conn *c, const struct sockaddr_storage *where, const struct ip_addr *source)
{
	if (ip_addr_is_unspecified(source))
		source = &default_sources[where->ss_family == AF_INET6];
	const struct sockaddr_storage own = socket_address_of(source, 0);
	if (!ip_addr_is_unspecified(source) && own.ss_family == where->ss_family)
		(void)uv_tcp_bind(&c->socket.tcp, (const struct sockaddr *)&own, 0);
	return uv_tcp_connect(&c->connect, &c->socket.tcp, (const struct sockaddr *)where, on_connected);
}

int conn_connect(uv_loop_t *loop, const struct conn_config *config, struct conn **ret_conn, struct error *err)
{
	struct sockaddr_storage where;
	bool is_pipe = conn_is_path(config->address);
	if (!is_pipe && conn_parse_address(config->address, &where, err) != 0)
		return ERR_INVALID;
	CHECK(is_pipe || config->credentials != NULL);
	if (!is_pipe)
		conn_refresh(config->credentials);
	struct conn *c = conn_create(loop, is_pipe, config->handler, config->user);
	if (c == NULL)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	if (!is_pipe && conn_add_tls(c, config->credentials, false) == 0)
		tls_session_introduce(c->tls, &(struct hello){ .seeks_leader = config->seeks_leader,
		                                               .is_patient = config->is_patient,
		                                               .is_urgent = config->is_urgent,
		                                               .is_newcomer = credentials_are_pinned(config->credentials) });
	if (c->tls != NULL && config->is_to_agent)
		tls_session_expect_agent(c->tls);
	if (c->tls != NULL && config->ignores_dates)
		tls_session_ignore_dates(c->tls);
	(void)text_format(c->peer, sizeof c->peer, "%s", config->address);
	c->state = CONN_CONNECTING;
	c->deadline_ms = uv_now(loop) + CONN_CONNECT_MS;
	conn_schedule(c);
	int code = 0;
	if (!is_pipe && c->tls == NULL)
		code = UV_ENOMEM;
	else if (is_pipe)
		uv_pipe_connect(&c->connect, &c->socket.pipe, config->address, on_connected);
	else
		code = connect_tcp(c, &where, &config->source);
	if (code != 0)
		fail_to_connect(c, code); // on_close comes with the loop's next turn
	*ret_conn = c;
	return 0;
}

void conn_set_user(struct conn *c, void *user)
{
	c->user = user;
}

void conn_set_handler(struct conn *c, const struct conn_handler *handler)
{
	c->handler = handler;
}

const char *conn_peer(const struct conn *c)
{
	return c->peer;
}

bool conn_is_trusted(const struct conn *c)
{
	return c->tls == NULL || tls_session_is_trusted(c->tls);
}

enum issuer_status conn_issuer_status(const struct conn *c)
{
	return c->tls != NULL ? tls_session_issuer_status(c->tls) : ISSUER_ACCEPTED;
}

int conn_server_names(const struct conn *c, char *buf, struct error *err)
{
	buf[0] = '\0';
	return c->tls != NULL ? tls_session_peer_names(c->tls, buf, err) : 0;
}

const struct certificate *conn_certificate(const struct conn *c)
{
	return c->tls != NULL ? tls_session_peer(c->tls) : NULL;
}
