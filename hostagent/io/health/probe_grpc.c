#include "hostagent/io/health/probe_grpc.h"

#include <nghttp2/nghttp2.h>
#include <stdcountof.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/base/text.h"
#include "hostagent/core/health/probes/grpc_health.h"

struct probe_grpc {
	nghttp2_session *session;
	int32_t stream;
	size_t n_request;
	size_t n_sent;
	uint8_t request[GRPC_HEALTH_REQUEST_BYTES];
	struct grpc_health response;
	bool has_settings; // the server's preface has come
	bool is_decided;
	char objection[PROBE_OBJECTION_BYTES];
};

static void fail_probe(struct probe_grpc *g, const char *what, uint32_t error_code)
{
	if (g->is_decided)
		return;
	if (g->has_settings)
		text_format(g->objection, sizeof g->objection, "HTTP/2: %s, %s", what, nghttp2_http2_strerror(error_code));
	else
		text_format(g->objection, sizeof g->objection, "the answer is not HTTP/2");
	g->is_decided = true;
}

// ---- nghttp2's callbacks ----

static ssize_t on_body_wanted(nghttp2_session *session, int32_t stream, uint8_t *buf, size_t size, uint32_t *flags,
                              nghttp2_data_source *source, void *user)
{
	struct probe_grpc *g = user;
	size_t n = g->n_request - g->n_sent < size ? g->n_request - g->n_sent : size;
	memcpy(buf, g->request + g->n_sent, n);
	g->n_sent += n;
	if (g->n_sent == g->n_request)
		*flags |= NGHTTP2_DATA_FLAG_EOF;
	return (ssize_t)n;
}

static int on_header(nghttp2_session *session, const nghttp2_frame *frame, const uint8_t *name, size_t n_name,
                     const uint8_t *value, size_t n_value, uint8_t flags, void *user)
{
	struct probe_grpc *g = user;
	if (frame->hd.type == NGHTTP2_HEADERS && frame->hd.stream_id == g->stream)
		grpc_health_on_header(&g->response, name, n_name, value, n_value);
	return 0;
}

static int on_data(nghttp2_session *session, uint8_t flags, int32_t stream, const uint8_t *bytes, size_t n, void *user)
{
	struct probe_grpc *g = user;
	if (stream == g->stream)
		grpc_health_on_body(&g->response, bytes, n);
	return 0;
}

static int on_frame(nghttp2_session *session, const nghttp2_frame *frame, void *user)
{
	struct probe_grpc *g = user;
	const nghttp2_frame_hd *head = &frame->hd;
	const bool is_response =
		head->stream_id == g->stream && (head->type == NGHTTP2_HEADERS || head->type == NGHTTP2_DATA);
	g->has_settings |= head->type == NGHTTP2_SETTINGS;
	if (is_response && (head->flags & NGHTTP2_FLAG_END_STREAM) != 0 && !g->is_decided) {
		(void)grpc_health_evaluate(&g->response, g->objection);
		g->is_decided = true;
	}
	return 0;
}

static int on_stream_closed(nghttp2_session *session, int32_t stream, uint32_t error_code, void *user)
{
	struct probe_grpc *g = user;
	if (stream == g->stream)
		fail_probe(g, "stream reset", error_code);
	return 0;
}

// nghttp2 answers a server that breaks the protocol with GOAWAY.
static int on_frame_sent(nghttp2_session *session, const nghttp2_frame *frame, void *user)
{
	if (frame->hd.type == NGHTTP2_GOAWAY)
		fail_probe(user, "connection error", frame->goaway.error_code);
	return 0;
}

// ---- Life ----

static int open_session(struct probe_grpc *g)
{
	nghttp2_session_callbacks *callbacks;
	if (nghttp2_session_callbacks_new(&callbacks) != 0)
		return ERR_NO_MEMORY;
	nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
	nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
	nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, on_frame);
	nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_stream_closed);
	nghttp2_session_callbacks_set_on_frame_send_callback(callbacks, on_frame_sent);
	int code = nghttp2_session_client_new(&g->session, callbacks, g);
	nghttp2_session_callbacks_del(callbacks);
	return code == 0 ? 0 : ERR_NO_MEMORY;
}

static nghttp2_nv make_header(const char *name, const char *value)
{
	return (nghttp2_nv){ (uint8_t *)name, (uint8_t *)value, strlen(name), strlen(value), NGHTTP2_NV_FLAG_NONE };
}

static int submit_request(struct probe_grpc *g, const struct probe_what *what)
{
	static const nghttp2_settings_entry no_push = { NGHTTP2_SETTINGS_ENABLE_PUSH, 0 };
	static const nghttp2_data_provider body = { .read_callback = on_body_wanted };
	char authority[PROBE_AUTHORITY_BYTES];
	probe_what_authority(what, authority);
	const nghttp2_nv headers[] = {
		make_header(":method", "POST"),
		make_header(":scheme", probe_what_is_tls(what) ? "https" : "http"),
		make_header(":path", GRPC_HEALTH_PATH),
		make_header(":authority", authority),
		make_header("te", "trailers"),
		make_header("content-type", "application/grpc"),
		make_header("user-agent", "ananta-probe"),
	};
	g->n_request = grpc_health_write(what->service, g->request);
	if (nghttp2_submit_settings(g->session, NGHTTP2_FLAG_NONE, &no_push, 1) != 0)
		return ERR_NO_MEMORY;
	g->stream = nghttp2_submit_request(g->session, nullptr, headers, countof(headers), &body, nullptr);
	return g->stream > 0 ? 0 : ERR_NO_MEMORY;
}

struct probe_grpc *probe_grpc_create(const struct probe_what *what)
{
	struct probe_grpc *g = memory_array(1, sizeof *g);
	if (g != nullptr && open_session(g) == 0 && submit_request(g, what) == 0)
		return g;
	probe_grpc_destroy(g);
	return nullptr;
}

void probe_grpc_destroy(struct probe_grpc *g)
{
	if (g != nullptr)
		nghttp2_session_del(g->session);
	memory_free(g);
}

// ---- Bytes ----

int probe_grpc_receive(struct probe_grpc *g, const uint8_t *bytes, size_t n)
{
	ssize_t code = nghttp2_session_mem_recv(g->session, bytes, n);
	if (code == NGHTTP2_ERR_NOMEM)
		return ERR_NO_MEMORY;
	if (code < 0)
		fail_probe(g, "connection error", NGHTTP2_PROTOCOL_ERROR);
	return 0;
}

int probe_grpc_next_output(struct probe_grpc *g, const uint8_t **ret_bytes, size_t *ret_n)
{
	if (g->is_decided) // never from a callback: nghttp2 would read on, and abort the program at a malformed frame
		(void)nghttp2_session_terminate_session(g->session, NGHTTP2_NO_ERROR);
	ssize_t n = nghttp2_session_mem_send(g->session, ret_bytes);
	*ret_n = n > 0 ? (size_t)n : 0;
	return n < 0 ? ERR_NO_MEMORY : 0;
}

const char *probe_grpc_failure_reason(const struct probe_grpc *g)
{
	return g->is_decided ? g->objection : nullptr;
}
