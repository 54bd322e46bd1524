// The handshake of an accepted connection costs up to a millisecond of arithmetic. The listener's workers compute it,
// if the listener has any, so that the loop stays free for established connections and for Raft.
//
//   bytes arrive --> tls_session_receive in a worker --> the loop sends the session's output, and reads on
//
// While a worker has the session, the loop reads nothing and does not touch the session.
#include <string.h>

#include "common/base/memory.h"
#include "common/io/rpc/conn_parts.h"

struct step {
	struct work work;
	struct conn *conn;
	int code;
	struct error err;
	size_t n;
	uint8_t bytes[];
};

static void on_work(struct work *work)
{
	struct step *s = (struct step *)work;
	s->code = tls_session_receive(s->conn->tls, s->bytes, s->n, &s->err);
}

static void continue_handshake(struct conn *c, const struct step *s)
{
	conn_flush(c); // also when it failed: the peer is told why
	if (s->code != 0) {
		conn_fail(c, (enum error_code)s->code, s->err.text);
		return;
	}
	conn_start_reading(c);
	if (c->state != CONN_SECURING)
		return;
	if (!tls_session_is_ready(c->tls)) {
		conn_turns_on_answer(c);
		return;
	}
	conn_listener_admit(c);
	conn_read_secured(c);
}

static void on_done(struct work *work)
{
	struct step *s = (struct step *)work;
	struct conn *c = s->conn;
	if (c->state == CONN_SECURING) // it was not closed meanwhile
		continue_handshake(c, s);
	memory_free(s);
	conn_release(c);
}

void conn_handshake(struct conn *c, const uint8_t *bytes, size_t n)
{
	struct step *s = memory_array(1, sizeof *s + n);
	if (s == nullptr) {
		conn_fail(c, ERR_NO_MEMORY, "out of memory");
		return;
	}
	s->conn = c;
	s->n = n;
	memcpy(s->bytes, bytes, n);
	uv_read_stop(&c->socket.stream);
	conn_turns_on_work(c);
	c->n_users++;
	s->work = (struct work){ .run = on_work, .on_done = on_done };
	if (c->listener->workers != nullptr) {
		workers_submit(c->listener->workers, &s->work);
		return;
	}
	on_work(&s->work);
	on_done(&s->work);
}
