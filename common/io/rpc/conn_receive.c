// What a connection reads: bytes from the socket, through TLS if there is any, cut into frames, decoded.
#include <string.h>

#include "common/base/bytes.h"
#include "common/base/memory.h"
#include "common/io/rpc/conn_parts.h"
#include "common/model/stored_causes.h"

// A thread's connections share one buffer for encrypted bytes. TLS borrows them while the handlers run, and a handler
// may run another loop (common/base/yield.h). The reads of that loop then get a buffer from the heap.
#define SCRATCH_BYTES 65536
static _Thread_local char scratch[SCRATCH_BYTES];
static _Thread_local bool is_scratch_taken;

static uv_buf_t take_scratch(void)
{
	if (is_scratch_taken)
		return uv_buf_init(memory_resize(NULL, SCRATCH_BYTES, 1), SCRATCH_BYTES);
	is_scratch_taken = true;
	return uv_buf_init(scratch, SCRATCH_BYTES);
}

static void release_scratch(const uv_buf_t *buf)
{
	if (buf->base == scratch)
		is_scratch_taken = false;
	else
		memory_free(buf->base);
}

static void on_alloc(uv_handle_t *handle, size_t suggested, uv_buf_t *buf)
{
	struct conn *c = handle->data;
	if (conn_slices_defers_read(c))
		*buf = uv_buf_init(NULL, 0); // on_read is told that there is no buffer
	else if (c->tls != NULL)
		*buf = take_scratch();
	else
		*buf = uv_buf_init((char *)c->rx + c->rx_n, (unsigned)(c->rx_capacity - c->rx_n));
}

static size_t frame_bytes(const uint8_t *header)
{
	return be32_to(load32(header));
}

// Who sent what cannot be read is told why, before the connection closes.
static void refuse(struct conn *c, uint64_t request_id, const struct error *err)
{
	if (c->reason.code == 0)
		c->reason = *err;
	(void)conn_send_error(c, request_id, err);
	conn_close(c);
}

static void deliver(struct conn *c, const uint8_t *bytes, size_t n)
{
	__attribute__((uninitialized)) struct message m;
	struct error err = { 0 };
	if (n > 0 && bytes[0] == CONN_BYTES_TAG && c->handler->on_bytes != NULL) {
		c->handler->on_bytes(c, bytes + 1, n - 1, c->user);
		return;
	}
	if (message_decode(bytes, n, &m, &err) != 0) {
		refuse(c, m.request_id, &err);
		return;
	}
	if (m.type == MESSAGE_PING) {
		conn_on_ping(c, &m);
	} else {
		conn_on_other_message(c);
		if (c->handler->on_message != NULL)
			c->handler->on_message(c, &m, c->user);
	}
	message_fini(&m);
}

static bool refuse_excess(struct conn *c, size_t n)
{
	if (!c->is_newcomer || n <= CONN_NEWCOMER_BYTES)
		return false;
	conn_fail(c, ERR_MALFORMED, "it sends more than a request to join");
	return true;
}

// Room for the frame that begins the buffer; without one, the buffer shrinks to what idle connections need.
static bool fit_buffer(struct conn *c)
{
	size_t want = CONN_RX_BYTES;
	if (c->rx_n >= CONN_HEADER_BYTES) {
		size_t n = frame_bytes(c->rx);
		if (refuse_excess(c, n))
			return false;
		if (n > MESSAGE_MAX_BYTES) {
			conn_fail(c, ERR_MALFORMED, "a frame of more than 1 MiB");
			return false;
		}
		want = CONN_HEADER_BYTES + n > CONN_RX_BYTES ? CONN_HEADER_BYTES + n : CONN_RX_BYTES;
	}
	if (want < c->rx_n)
		want = c->rx_n;
	if (want == c->rx_capacity || (want < c->rx_capacity && c->rx_capacity <= 16 * CONN_RX_BYTES))
		return true;
	uint8_t *rx = memory_resize(c->rx, want, 1);
	if (rx == NULL) {
		conn_fail(c, ERR_NO_MEMORY, "out of memory");
		return false;
	}
	c->rx = rx;
	c->rx_capacity = want;
	return true;
}

static void consume_frames(struct conn *c)
{
	size_t at = 0;
	while (c->state == CONN_OPEN && c->rx_n - at >= CONN_HEADER_BYTES) {
		size_t n = frame_bytes(c->rx + at);
		if (n > MESSAGE_MAX_BYTES || c->rx_n - at - CONN_HEADER_BYTES < n)
			break;
		c->rx_frame = at;
		deliver(c, c->rx + at + CONN_HEADER_BYTES, n);
		at += CONN_HEADER_BYTES + n;
	}
	if (at > 0)
		memmove(c->rx, c->rx + at, c->rx_n - at);
	c->rx_n -= at;
	if (c->state == CONN_OPEN)
		(void)fit_buffer(c);
}

const uint8_t *conn_message_bytes(const struct conn *c, size_t *ret_n)
{
	*ret_n = frame_bytes(c->rx + c->rx_frame);
	return c->rx + c->rx_frame + CONN_HEADER_BYTES;
}

// ---- TLS ----

void conn_read_secured(struct conn *c)
{
	while (c->state == CONN_OPEN || c->state == CONN_SECURING) {
		struct error err = { 0 };
		size_t n;
		int code = tls_session_read(c->tls, c->rx + c->rx_n, c->rx_capacity - c->rx_n, &n, &err);
		if (code != 0)
			conn_fail(c, (enum error_code)code, err.text);
		if (code != 0 || n == 0)
			return;
		c->rx_n += n;
		if (c->state == CONN_SECURING) // the server's first word: it has taken our certificate
			conn_open(c);
		consume_frames(c);
	}
}

// The manager is busy: it is no silence that one's turn has not come.
static void take_waits(struct conn *c)
{
	c->deadline_ms = uv_now(c->timer.loop) + CONN_SECURE_MS;
	c->is_suspect = false;
	conn_schedule(c);
}

static void receive(struct conn *c, const uint8_t *bytes, size_t n)
{
	struct error err = { 0 };
	int code = tls_session_receive(c->tls, bytes, n, &err);
	conn_flush(c); // also when it failed: the peer is told why
	if (code != 0)
		conn_fail(c, (enum error_code)code, err.text);
	if (tls_session_is_ready(c->tls))
		conn_read_secured(c);
}

// ---- the socket ----

static void process_read(uv_stream_t *stream, ssize_t n, const uv_buf_t *buf)
{
	struct conn *c = stream->data;
	if (n == UV_ENOBUFS && conn_slices_defer(c))
		return;
	if (n == UV_EOF) {
		conn_fail(c, ERR_UNAVAILABLE, PEER_CLOSED);
		return;
	}
	if (n < 0) {
		conn_fail(c, ERR_IO, uv_strerror((int)n));
		return;
	}
	if (c->state != CONN_OPEN && c->state != CONN_SECURING && c->state != CONN_WAITING)
		return;
	if (c->is_newcomer)
		c->newcomer_bytes += (size_t)n;
	if (refuse_excess(c, c->newcomer_bytes))
		return;
	c->last_rx_ms = uv_now(stream->loop);
	if (c->state == CONN_OPEN) // a handshake has its time as a whole, however often a few bytes of it come
		c->is_suspect = false;
	if (c->state == CONN_SECURING && c->listener != NULL) {
		conn_handshake(c, (const uint8_t *)buf->base, (size_t)n);
	} else if (c->tls != NULL) {
		const uint8_t *bytes = (const uint8_t *)buf->base;
		size_t n_waits = c->state == CONN_SECURING ? hello_count_waits(bytes, (size_t)n) : 0;
		if (n_waits > 0)
			take_waits(c);
		if (n_waits < (size_t)n)
			receive(c, bytes + n_waits, (size_t)n - n_waits);
	} else if (c->state == CONN_WAITING) {
		c->rx_n += (size_t)n;
		conn_turns_on_bytes(c);
	} else {
		c->rx_n += (size_t)n;
		consume_frames(c);
	}
}

static void on_read(uv_stream_t *stream, ssize_t n, const uv_buf_t *buf)
{
	const struct conn *c = stream->data;
	const bool has_scratch = c->tls != NULL; // these bytes may begin a session
	process_read(stream, n, buf);
	if (has_scratch)
		release_scratch(buf);
}

void conn_pause(struct conn *c)
{
	if (c->state != CONN_OPEN)
		return;
	c->is_paused = true;
	uv_read_stop(&c->socket.stream);
}

void conn_resume(struct conn *c)
{
	if (!c->is_paused || c->state != CONN_OPEN)
		return;
	c->is_paused = false;
	c->last_rx_ms = uv_now(c->timer.loop);
	conn_start_reading(c);
}

void conn_start_reading(struct conn *c)
{
	int code = c->is_paused ? 0 : uv_read_start(&c->socket.stream, on_alloc, on_read);
	if (code != 0)
		conn_fail(c, ERR_IO, uv_strerror(code));
}
