// Any bytes, in pieces of any size, as what the peer of an open connection sends. The handler must get exactly the frames that a plain reading of the
// whole stream finds, and the connection must close for the right reason.
//
// The input: a byte of flags, a byte for the size of the pieces, and the stream.
#include <signal.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/base/bytes.h"
#include "common/base/check.h"
#include "common/base/hash.h"
#include "common/base/memory.h"
#include "common/io/rpc/conn_parts.h"
#include "tests/fuzz/reached.h"

enum {
	TAKES_BYTES = 1, // the handler has on_bytes
	CLOSES = 2, // it closes the connection at the second frame
	PAUSES = 4, // it pauses the connection at each frame
	PADDED = 8, // zeros complete the last frame: inputs are too short for large ones
	PIECES_MAX = 64, // the rest is sent in large ones
	LARGE_PIECE_BYTES = 60000,
};

struct outcome {
	uint32_t n_frames;
	uint64_t hash; // of all frames, in their order
	enum error_code reason; // for closing; 0: it is open
};

static uint8_t flags;

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

// Returns true if the handler closes the connection now.
static bool note(struct outcome *o, const void *bytes, size_t n)
{
	o->hash = hash_bytes(bytes, n, o->hash + n);
	return ++o->n_frames == 2 && (flags & CLOSES) != 0;
}

static bool note_message(struct outcome *o, const struct message *m)
{
	o->hash += m->request_id;
	return note(o, &(const uint8_t){ (uint8_t)m->type }, 1);
}

// ---- the model ----

static struct outcome read_plainly(const uint8_t *at, size_t left)
{
	struct outcome o = { .reason = ERR_UNAVAILABLE }; // one side hangs up
	bool is_closed = false;
	while (!is_closed && left >= CONN_HEADER_BYTES) {
		const size_t n = be32_to(load32(at));
		const uint8_t *frame = at + CONN_HEADER_BYTES;
		struct message m;
		struct error err = { 0 };
		if (n > MESSAGE_MAX_BYTES) {
			REACHED("a frame that is too long");
			o.reason = ERR_MALFORMED;
			break;
		}
		if (n > left - CONN_HEADER_BYTES) {
			REACHED("a stream that ends inside a frame");
			break;
		}
		if (n == MESSAGE_MAX_BYTES)
			REACHED("a frame of the largest size");
		if (n > 0 && frame[0] == CONN_BYTES_TAG && (flags & TAKES_BYTES) != 0) {
			is_closed = note(&o, frame + 1, n - 1);
		} else if (message_decode(frame, n, &m, &err) == 0) {
			is_closed = m.type != MESSAGE_PING && note_message(&o, &m);
			message_fini(&m);
		} else {
			REACHED("a frame that does not decode");
			o.reason = err.code;
			break;
		}
		at = frame + n;
		left -= CONN_HEADER_BYTES + n;
	}
	return o;
}

// ---- the connection ----

static void react(struct conn *c, bool closes)
{
	if (closes) {
		REACHED("a handler that closes");
		conn_close(c);
	} else if ((flags & PAUSES) != 0) {
		REACHED("a handler that pauses");
		conn_pause(c);
	}
}

static void on_message(struct conn *c, struct message *m, void *user)
{
	REACHED("a message");
	react(c, note_message(user, m));
}

static void on_bytes(struct conn *c, const uint8_t *bytes, size_t n, void *user)
{
	REACHED("a frame of bytes");
	react(c, note(user, bytes, n));
}

static void on_close(struct conn *c, const struct error *reason, void *user)
{
	CHECK(reason->code != 0 && reason->text[0] != '\0');
	((struct outcome *)user)->reason = reason->code;
}

static struct outcome read_by_connection(uv_loop_t *loop, const uint8_t *at, size_t left, size_t piece_bytes)
{
	const struct conn_handler handler = { .on_message = on_message,
		                                  .on_bytes = (flags & TAKES_BYTES) != 0 ? on_bytes : NULL,
		                                  .on_close = on_close };
	struct outcome o = { 0 };
	int fds[2];
	CHECK(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, fds) == 0);
	struct conn *c = conn_create(loop, true, &handler, &o);
	CHECK(c != NULL && uv_pipe_open(&c->socket.pipe, fds[0]) == 0);
	conn_open(c);
	conn_set_liveness(c, UINT32_MAX, UINT32_MAX);
	for (uint32_t i = 0; o.reason == 0; i++) {
		const size_t most = i < PIECES_MAX ? piece_bytes : LARGE_PIECE_BYTES;
		const ssize_t n_sent = left > 0 ? send(fds[1], at, left < most ? left : most, 0) : 0;
		if (n_sent > 0) {
			at += n_sent;
			left -= (size_t)n_sent;
		}
		if (left == 0)
			(void)shutdown(fds[1], SHUT_WR);
		CHECK(c->rx_n <= c->rx_capacity && c->rx_capacity <= CONN_HEADER_BYTES + MESSAGE_MAX_BYTES);
		conn_resume(c);
		uv_run(loop, UV_RUN_NOWAIT);
	}
	close(fds[1]);
	CHECK(!uv_loop_alive(loop));
	return o;
}

// The stream's length when its last frame is complete.
static size_t padded_bytes(const uint8_t *stream, size_t n)
{
	size_t at = 0;
	while (at + CONN_HEADER_BYTES <= n && be32_to(load32(stream + at)) <= MESSAGE_MAX_BYTES)
		at += CONN_HEADER_BYTES + be32_to(load32(stream + at));
	return at > n ? at : n;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
	if (n < 2)
		return 0;
	(void)signal(SIGPIPE, SIG_IGN);
	flags = data[0];
	const size_t n_stream = (flags & PADDED) != 0 ? padded_bytes(data + 2, n - 2) : n - 2;
	uint8_t *stream = memory_array(n_stream + 1, 1);
	CHECK(stream != NULL);
	memcpy(stream, data + 2, n - 2);
	const struct outcome wanted = read_plainly(stream, n_stream);
	const struct outcome got = read_by_connection(uv_default_loop(), stream, n_stream, 1 + (size_t)data[1] * data[1]);
	CHECK(got.n_frames == wanted.n_frames && got.hash == wanted.hash && got.reason == wanted.reason);
	memory_free(stream);
	return 0;
}
