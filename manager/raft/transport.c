#include "manager/raft/transport.h"

#include <raft.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/base/check.h"
#include "common/base/memory.h"
#include "common/io/os/log.h"

#define CHUNK_BYTES 65536

// One connection, and this side's end of the library's stream.
//
//   connecting, or accepted and not introduced --> pumping (has_stream) --either side ends--> closing --> freed
struct pump {
	struct transport *transport;
	struct pump *previous;
	struct pump *next;
	struct conn *conn; // NULL once closed
	uv_pipe_t pipe;
	bool has_stream; // the pipe is open
	bool is_paused; // the connection is full
	raft_id id; // of the other replica
	struct raft_uv_connect *request; // of a connection that we make, until it is answered
	raft_uv_connect_cb on_connected;
	uint8_t chunk[CHUNK_BYTES]; // what the library says; the first byte makes it a frame of bytes
};

struct chunk_write {
	uv_write_t request;
	uint8_t bytes[];
};

// ---- life of a pump ----

static void maybe_finish(struct transport *t)
{
	if (t->on_closed == NULL || !t->is_closer_closed || t->pumps != NULL)
		return;
	raft_uv_transport_close_cb on_closed = t->on_closed;
	t->on_closed = NULL;
	on_closed(&t->raft);
}

static struct pump *pump_create(struct transport *t, raft_id id)
{
	struct pump *p = memory_array(1, sizeof *p);
	if (p == NULL)
		return NULL;
	p->transport = t;
	p->id = id;
	p->next = t->pumps;
	if (p->next != NULL)
		p->next->previous = p;
	t->pumps = p;
	return p;
}

static void pump_release(struct pump *p)
{
	struct transport *t = p->transport;
	if (p->conn != NULL || p->has_stream)
		return;
	if (p->previous != NULL)
		p->previous->next = p->next;
	else
		t->pumps = p->next;
	if (p->next != NULL)
		p->next->previous = p->previous;
	memory_free(p);
	maybe_finish(t);
}

static void on_pipe_closed(uv_handle_t *handle)
{
	struct pump *p = handle->data;
	p->has_stream = false;
	pump_release(p);
}

static void end_stream(struct pump *p)
{
	if (!p->has_stream || uv_is_closing((uv_handle_t *)&p->pipe))
		return;
	uv_close((uv_handle_t *)&p->pipe, on_pipe_closed);
	if (p->transport->on_unlink != NULL)
		p->transport->on_unlink(p->id, p->transport->user);
}

// ---- from the library to the other replica ----

static void on_alloc(uv_handle_t *handle, size_t suggested, uv_buf_t *buf)
{
	struct pump *p = handle->data;
	*buf = uv_buf_init((char *)p->chunk + 1, sizeof p->chunk - 1);
}

static void on_stream_read(uv_stream_t *stream, ssize_t n, const uv_buf_t *buf)
{
	struct pump *p = stream->data;
	if (n < 0) { // the library has closed its end
		if (p->conn != NULL)
			conn_close(p->conn);
		end_stream(p);
		return;
	}
	if (n == 0 || p->conn == NULL)
		return;
	p->chunk[0] = CONN_BYTES_TAG;
	(void)conn_send_bytes(p->conn, p->chunk, (size_t)n + 1); // what fails closes the connection
	if (conn_queued_bytes(p->conn) >= TRANSPORT_QUEUE_BYTES) {
		uv_read_stop(stream);
		p->is_paused = true;
	}
}

static void on_drained(struct conn *c, void *user)
{
	struct pump *p = user;
	if (!p->is_paused || uv_is_closing((uv_handle_t *)&p->pipe))
		return;
	p->is_paused = false;
	(void)uv_read_start((uv_stream_t *)&p->pipe, on_alloc, on_stream_read);
}

// ---- from the other replica to the library ----

static void on_chunk_written(uv_write_t *request, int status)
{
	struct pump *p = request->handle->data;
	memory_free(request);
	if (p->conn != NULL && uv_stream_get_write_queue_size((uv_stream_t *)&p->pipe) < TRANSPORT_QUEUE_BYTES)
		conn_resume(p->conn);
}

static void pass_on(struct pump *p, const uint8_t *bytes, size_t n)
{
	struct chunk_write *w = memory_array(1, sizeof *w + n);
	if (w == NULL) {
		conn_close(p->conn);
		return;
	}
	memcpy(w->bytes, bytes, n);
	uv_buf_t buf = uv_buf_init((char *)w->bytes, (unsigned)n);
	if (uv_write(&w->request, (uv_stream_t *)&p->pipe, &buf, 1, on_chunk_written) != 0) {
		memory_free(w);
		conn_close(p->conn);
	} else if (uv_stream_get_write_queue_size((uv_stream_t *)&p->pipe) >= TRANSPORT_QUEUE_BYTES) {
		conn_pause(p->conn);
	}
}

// ---- the library's stream ----

// Its end is its own from then on, and freed by it as what it allocates itself.
static uv_stream_t *open_stream(struct pump *p)
{
	int fds[2];
	uv_pipe_t *theirs = raft_malloc(sizeof *theirs);
	if (theirs == NULL || socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, fds) != 0) {
		raft_free(theirs);
		return NULL;
	}
	uv_loop_t *loop = p->transport->loop;
	CHECK(uv_pipe_init(loop, theirs, 0) == 0 && uv_pipe_init(loop, &p->pipe, 0) == 0);
	CHECK(uv_pipe_open(theirs, fds[0]) == 0 && uv_pipe_open(&p->pipe, fds[1]) == 0);
	p->pipe.data = p;
	p->has_stream = true;
	CHECK(uv_read_start((uv_stream_t *)&p->pipe, on_alloc, on_stream_read) == 0);
	return (uv_stream_t *)theirs;
}

// ---- connections that this replica makes ----

static void answer(struct pump *p, uv_stream_t *stream, int status)
{
	struct raft_uv_connect *request = p->request;
	p->request = NULL;
	if (request != NULL)
		p->on_connected(request, stream, status);
}

static void refuse(struct pump *p, struct conn *c)
{
	log_warn("replica-refused", "peer=%s replica=%llu text=\"the certificate is for %s/%s\"", conn_peer(c),
	         (unsigned long long)p->id, identity_role_name(conn_certificate(c)->identity.role),
	         conn_certificate(c)->identity.name);
	conn_close(c);
}

static bool may_link(const struct pump *p)
{
	return p->transport->may_link == NULL || p->transport->may_link(p->id, p->transport->user);
}

// Its first words are where it is itself; who it is its certificate says.
static void on_open(struct conn *c, void *user)
{
	struct pump *p = user;
	uint64_t id = 0;
	if (!text_parse_u64(conn_certificate(c)->identity.name, 1, UINT64_MAX, &id) || id != p->id) {
		refuse(p, c);
		return;
	}
	if (!may_link(p)) {
		conn_close(c);
		return;
	}
	conn_set_liveness(c, TRANSPORT_PING_MS, TRANSPORT_DEAD_MS);
	p->chunk[0] = CONN_BYTES_TAG;
	size_t n = strlen(p->transport->address);
	memcpy(p->chunk + 1, p->transport->address, n);
	uv_stream_t *stream = conn_send_bytes(c, p->chunk, n + 1) == 0 ? open_stream(p) : NULL;
	if (stream != NULL)
		answer(p, stream, 0);
	else
		conn_close(c);
}

static void on_close(struct conn *c, const struct error *reason, void *user)
{
	struct pump *p = user;
	if (p == NULL) // accepted, and nobody's
		return;
	p->conn = NULL;
	answer(p, NULL, p->transport->on_closed != NULL ? RAFT_CANCELED : RAFT_NOCONNECTION);
	end_stream(p);
	pump_release(p);
}

static const struct conn_handler made_handler = { .on_open = on_open, .on_close = on_close, .on_drained = on_drained };

static int transport_connect(struct raft_uv_transport *raft, struct raft_uv_connect *request, raft_id id,
                             const char *address, raft_uv_connect_cb on_connected)
{
	struct transport *t = (struct transport *)raft;
	struct error err = { 0 };
	struct pump *p = pump_create(t, id);
	if (p == NULL)
		return RAFT_NOMEM;
	struct conn_config config = {
		.address = address, .credentials = t->credentials, .handler = &made_handler, .user = p
	};
	if (conn_connect(t->loop, &config, &p->conn, &err) != 0) {
		(void)text_format(raft->errmsg, sizeof raft->errmsg, "%s", err.text);
		p->conn = NULL;
		pump_release(p);
		return RAFT_NOCONNECTION;
	}
	p->request = request;
	p->on_connected = on_connected;
	return 0;
}

// ---- connections that others make ----

// Another history of the site may have given a member's number to a manager of its own, whose entries would ruin the
// log.
static bool is_impostor(const struct transport *t, raft_id id, const char *address)
{
	for (unsigned i = 0; t->members != NULL && i < t->members->n; i++)
		if (t->members->servers[i].id == id)
			return strcmp(t->members->servers[i].address, address) != 0;
	return false;
}

static void introduce(struct pump *p, const uint8_t *bytes, size_t n)
{
	char address[ENDPOINT_TEXT_BYTES] = "";
	struct ip_addr addr;
	uint16_t port;
	if (n >= sizeof address || (memcpy(address, bytes, n), ip_endpoint_parse(address, &addr, &port, NULL)) != 0) {
		conn_close(p->conn);
		return;
	}
	uv_stream_t *stream = is_impostor(p->transport, p->id, address) || !may_link(p) ? NULL : open_stream(p);
	if (stream != NULL)
		p->transport->on_accept(&p->transport->raft, p->id, address, stream);
	else
		conn_close(p->conn);
}

static void on_bytes(struct conn *c, const uint8_t *bytes, size_t n, void *user)
{
	struct pump *p = user;
	if (p == NULL || p->transport->on_closed != NULL)
		return;
	if (!p->has_stream)
		introduce(p, bytes, n);
	else if (!uv_is_closing((uv_handle_t *)&p->pipe))
		pass_on(p, bytes, n);
}

static void on_accept(struct conn *c, void *user)
{
	struct transport *t = user;
	const struct identity *who = &conn_certificate(c)->identity;
	uint64_t id = 0;
	const bool is_manager = who->role == IDENTITY_MANAGER && text_parse_u64(who->name, 1, UINT64_MAX, &id);
	const bool is_admitted = t->admits == NULL || t->admits(c, id, false, t->user);
	struct pump *p = is_manager && is_admitted ? pump_create(t, id) : NULL;
	conn_set_user(c, p);
	if (p == NULL) {
		conn_close(c);
		return;
	}
	p->conn = c;
	conn_set_liveness(c, TRANSPORT_PING_MS, TRANSPORT_DEAD_MS);
}

static const struct conn_handler accepted_handler = { .on_bytes = on_bytes, .on_close = on_close };

static int transport_listen(struct raft_uv_transport *raft, raft_uv_accept_cb on_accepted)
{
	struct transport *t = (struct transport *)raft;
	struct error err = { 0 };
	struct conn_listener_config config = { .address = t->address,
		                                   .credentials = t->credentials,
		                                   .handler = &accepted_handler,
		                                   .max_conns = TRANSPORT_CONNS_MAX,
		                                   .on_accept = on_accept,
		                                   .user = t };
	t->on_accept = on_accepted;
	if (conn_listener_create(t->loop, &config, &t->listener, &err) == 0)
		return 0;
	(void)text_format(raft->errmsg, sizeof raft->errmsg, "%s", err.text);
	return RAFT_IOERR;
}

// ---- the transport as a whole ----

static int transport_set_identity(struct raft_uv_transport *raft, raft_id id, const char *address)
{
	((struct transport *)raft)->address = address;
	return 0;
}

static void on_closer_closed(uv_handle_t *handle)
{
	struct transport *t = handle->data;
	t->is_closer_closed = true;
	maybe_finish(t);
}

static void transport_close(struct raft_uv_transport *raft, raft_uv_transport_close_cb on_closed)
{
	struct transport *t = (struct transport *)raft;
	t->on_closed = on_closed;
	conn_listener_destroy(t->listener);
	t->listener = NULL;
	for (struct pump *p = t->pumps; p != NULL; p = p->next) {
		if (p->conn != NULL)
			conn_close(p->conn);
		end_stream(p);
	}
	uv_timer_init(t->loop, &t->closer);
	t->closer.data = t;
	uv_close((uv_handle_t *)&t->closer, on_closer_closed);
}

void transport_init(struct transport *t, uv_loop_t *loop, struct credentials *credentials)
{
	*t = (struct transport){ .raft = { .version = 1,
		                               .init = transport_set_identity,
		                               .listen = transport_listen,
		                               .connect = transport_connect,
		                               .close = transport_close },
		                     .loop = loop,
		                     .credentials = credentials_ref(credentials) };
}

const struct conn *transport_conn_of(const struct transport *t, raft_id id)
{
	for (const struct pump *p = t->pumps; p != NULL; p = p->next)
		if (p->id == id && p->conn != NULL && p->has_stream)
			return p->conn;
	return NULL;
}

void transport_review(struct transport *t)
{
	for (struct pump *p = t->pumps; t->admits != NULL && p != NULL; p = p->next) {
		const bool is_open = p->conn != NULL && p->request == NULL;
		if (is_open && !t->admits(p->conn, p->id, true, t->user)) {
			conn_close(p->conn);
			end_stream(p);
		}
	}
}

void transport_fini(struct transport *t)
{
	credentials_unref(t->credentials);
	t->credentials = NULL;
}
