#include "hostagent/io/health/probe_stream.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/base/text.h"
#include "hostagent/core/health/probes/http_status.h"
#include "hostagent/io/health/probe_grpc.h"

#define OUTPUT_BYTES 2048 // the longest TLS flight has about 700 bytes

struct probe_stream {
	struct probe_what what;
	struct probe_client *tls; // or NULL
	struct probe_grpc *grpc; // or NULL
	bool has_asked;
	bool is_decided;
	char objection[PROBE_OBJECTION_BYTES];
	size_t n_received;
	struct http_response response;
	size_t n_output;
	uint8_t output[OUTPUT_BYTES];
};

static bool is_http(const struct probe_stream *s)
{
	return s->what.type == PROBE_HTTP || s->what.type == PROBE_HTTPS;
}

// Records the probe's result, unless it already has one. An empty reason means success.
static void set_result(struct probe_stream *s, const char *objection)
{
	if (!s->is_decided)
		text_format(s->objection, sizeof s->objection, "%s", objection);
	s->is_decided = true;
}

// ---- Above TLS ----

static int send_plaintext(struct probe_stream *s, const uint8_t *bytes, size_t n, struct error *err)
{
	if (s->tls != nullptr)
		return probe_client_write(s->tls, bytes, n, err);
	if (n > sizeof s->output - s->n_output)
		return error_set(err, ERR_LIMIT, "the server sends too much");
	memcpy(s->output + s->n_output, bytes, n);
	s->n_output += n;
	return 0;
}

static int speak_grpc(struct probe_stream *s, struct error *err)
{
	const uint8_t *bytes;
	size_t n;
	int code;
	while ((code = probe_grpc_next_output(s->grpc, &bytes, &n)) == 0 && n > 0 &&
	       (code = send_plaintext(s, bytes, n, err)) == 0)
		continue;
	const char *objection = probe_grpc_failure_reason(s->grpc);
	if (objection != nullptr)
		set_result(s, objection);
	return code;
}

static int send_request(struct probe_stream *s, struct error *err)
{
	char request[HTTP_REQUEST_BYTES];
	s->has_asked = true;
	if (s->grpc != nullptr)
		return speak_grpc(s, err);
	if (is_http(s))
		return send_plaintext(s, (const uint8_t *)request, http_request_write(&s->what, request), err);
	set_result(s, "");
	return 0;
}

static void receive_http(struct probe_stream *s, const uint8_t *bytes, size_t n)
{
	char text[PROBE_OBJECTION_BYTES] = "";
	uint16_t status;
	switch (http_response_read(&s->response, &s->what, bytes, n, &status)) {
	case HTTP_STATUS_FOUND:
		if (status < s->what.expect_min || status > s->what.expect_max) {
			text_format(text, sizeof text, "status %u, not %u-%u", status, s->what.expect_min, s->what.expect_max);
			http_status_append_check(bytes, n, text);
		}
		set_result(s, text);
		break;
	case HTTP_STATUS_NONE: set_result(s, "the answer is not HTTP"); break;
	case HTTP_STATUS_MORE: break;
	}
}

static int receive_plaintext(struct probe_stream *s, const uint8_t *bytes, size_t n, struct error *err)
{
	if (s->grpc == nullptr) {
		receive_http(s, bytes, n);
		return 0;
	}
	TRY(probe_grpc_receive(s->grpc, bytes, n));
	return speak_grpc(s, err);
}

// ---- TLS ----

static int receive_tls(struct probe_stream *s, const uint8_t *bytes, size_t n, struct error *err)
{
	TRY(probe_client_receive(s->tls, bytes, n, err));
	if (!probe_client_is_ready(s->tls))
		return 0;
	if (!s->has_asked)
		TRY(send_request(s, err));
	while (!s->is_decided) {
		uint8_t plain[1024];
		size_t n_plain;
		TRY(probe_client_read(s->tls, plain, sizeof plain, &n_plain, err));
		if (n_plain == 0)
			return 0;
		TRY(receive_plaintext(s, plain, n_plain, err));
	}
	if (!is_http(s)) // a web server closes by itself, after the rest of its response
		probe_client_close(s->tls);
	return 0;
}

static void take_tls_output(struct probe_stream *s)
{
	if (s->tls != nullptr)
		s->n_output += probe_client_take_output(s->tls, s->output + s->n_output, sizeof s->output - s->n_output);
}

// ---- The socket's side ----

struct probe_stream *probe_stream_create(const struct probe_what *what, struct probe_clients *tls)
{
	const bool is_grpc = what->type == PROBE_GRPC || what->type == PROBE_GRPCS;
	struct probe_stream *s = memory_array(1, sizeof *s);
	if (s == nullptr)
		return nullptr;
	s->what = *what;
	if (is_grpc)
		s->grpc = probe_grpc_create(what);
	if (probe_what_is_tls(what))
		s->tls = probe_client_create(tls, what->name, is_grpc ? "h2" : "");
	if (is_grpc != (s->grpc != nullptr) || probe_what_is_tls(what) != (s->tls != nullptr) ||
	    (s->tls != nullptr ? receive_tls(s, nullptr, 0, nullptr) : send_request(s, nullptr)) != 0) {
		probe_stream_destroy(s);
		return nullptr;
	}
	take_tls_output(s);
	return s;
}

void probe_stream_destroy(struct probe_stream *s)
{
	if (s == nullptr)
		return;
	probe_grpc_destroy(s->grpc);
	probe_client_destroy(s->tls);
	memory_free(s);
}

int probe_stream_receive(struct probe_stream *s, const uint8_t *bytes, size_t n)
{
	struct error err;
	int code = s->tls != nullptr ? receive_tls(s, bytes, n, &err) : receive_plaintext(s, bytes, n, &err);
	if (code == ERR_NO_MEMORY)
		return code;
	if (code != 0)
		set_result(s, code == ERR_UNAVAILABLE ? "closed without an answer" : err.text);
	s->n_received += n;
	if (s->n_received > PROBE_STREAM_INPUT_MAX)
		set_result(s, "the server sends too much");
	take_tls_output(s);
	return 0;
}

const uint8_t *probe_stream_output(const struct probe_stream *s, size_t *ret_n)
{
	*ret_n = s->n_output;
	return s->output;
}

void probe_stream_on_sent(struct probe_stream *s, size_t n)
{
	s->n_output -= n;
	memmove(s->output, s->output + n, s->n_output);
	take_tls_output(s);
}

const char *probe_stream_objection(const struct probe_stream *s)
{
	return s->is_decided ? s->objection : nullptr;
}
