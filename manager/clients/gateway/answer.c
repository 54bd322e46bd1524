#include "manager/clients/gateway/answer.h"

#include "common/base/scope.h"

#define POLICY_OF_DATA "default-src 'none'; frame-ancestors 'none'"
#define POLICY_OF_CONSOLE                                                                                         \
	POLICY_OF_DATA "; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; " \
				   "form-action 'none'; require-trusted-types-for 'script'"

static void add_default(struct http_answer *a, const char *name, const char *value)
{
	for (uint32_t i = 0; i < a->n_fields; i++)
		if (strcmp(a->fields[i].name, name) == 0)
			return;
	http_answer_add(a, name, value);
}

static struct http_answer begin_answer(struct gateway *g, unsigned status, const char *type,
                                       const struct http_answer *extra)
{
	struct http_answer a = extra != nullptr ? *extra : (struct http_answer){};
	a.status = status;
	g->counters.answers[status]++;
	http_answer_add(&a, "Content-Type", type);
	add_default(&a, "Cache-Control", "no-store");
	add_default(&a, "Content-Security-Policy", POLICY_OF_DATA);
	http_answer_add(&a, "X-Content-Type-Options", "nosniff");
	http_answer_add(&a, "Cross-Origin-Resource-Policy", "same-origin");
	if (status == 401)
		add_default(&a, "WWW-Authenticate", "Bearer realm=\"ananta\", error=\"invalid_token\"");
	if (status == 429 || status == 503)
		add_default(&a, "Retry-After", "1");
	return a;
}

void answer_send(struct gateway *g, struct http_request *r, const struct reply *reply, const struct http_answer *extra)
{
	struct http_answer a = begin_answer(g, reply->status, reply->type, extra);
	const bool is_gzipped = reply->gzipped != nullptr && http_accepts(http_request_field(r, "Accept-Encoding"), "gzip");
	a.body = is_gzipped ? reply->gzipped : reply->body;
	char copy[64];
	text_format(copy, sizeof copy, "manager=%llu, version=%llu", (unsigned long long)reply->copy.manager,
	            (unsigned long long)reply->copy.version);
	http_answer_add(&a, "Ananta-Copy", reply->copy.manager != 0 ? copy : nullptr);
	http_answer_add(&a, "ETag", reply->etag);
	http_answer_add(&a, "Content-Encoding", is_gzipped ? "gzip" : nullptr);
	http_answer_add(&a, "Vary", reply->gzipped != nullptr ? "Accept-Encoding" : nullptr);
	http_respond(r, &a);
}

void answer_problem(struct gateway *g, struct http_request *r, const struct problem *p, const struct http_answer *extra)
{
	SCOPED(reply_fini) struct reply reply = reply_from_problem(p);
	answer_send(g, r, &reply, extra);
}

void answer_file(struct gateway *g, struct http_request *r, const struct reply *file)
{
	struct http_answer extra = {};
	struct reply reply = *file;
	char tags[HTTP_HEAD_MAX_BYTES];
	http_answer_add(&extra, "Cache-Control", "no-cache");
	http_answer_add(&extra, "Content-Security-Policy", POLICY_OF_CONSOLE);
	http_answer_add(&extra, "Cross-Origin-Opener-Policy", "same-origin");
	http_answer_add(&extra, "Referrer-Policy", "same-origin");
	if (http_etag_matches(http_request_list(r, "If-None-Match", tags), file->etag))
		reply.status = 304; // the library leaves the body out
	answer_send(g, r, &reply, &extra);
}

// A read ignores If-Match, so a client that sends it with every request can read the object again after a 412.
static bool is_unchanged(const struct exchange *x, const struct reply *reply)
{
	char tags[HTTP_HEAD_MAX_BYTES];
	return x->op->etag_covers_result && reply->status == 200 && reply->etag[0] != '\0' &&
	       http_etag_matches(http_request_list(x->request, "If-None-Match", tags), reply->etag);
}

void answer_exchange(struct exchange *x, const struct reply *reply, const struct http_answer *extra)
{
	struct problem p;
	struct reply sent = *reply;
	if (is_unchanged(x, reply))
		sent.status = 304;
	if (http_request_is_read(x->request) && !exchange_check_room(x, &p)) {
		answer_problem(x->gateway, x->request, &p, nullptr);
		return;
	}
	const size_t n = http_body_size(reply->body);
	http_body_clear(&x->body);
	exchange_hold_bytes(x, n >= ACCOUNT_LARGE_ANSWER_BYTES ? HELD_LARGE_ANSWER : HELD_SMALL_ANSWER, n);
	answer_send(x->gateway, x->request, &sent, extra);
}

void answer_no_memory(struct exchange *x)
{
	answer_exchange(x, &(struct reply){ .status = 503 }, nullptr);
}

void answer_begin_stream(struct exchange *x)
{
	// Without these fields, a proxy that buffers or compresses would hold the events back.
	struct http_answer extra = {};
	http_answer_add(&extra, "X-Accel-Buffering", "no");
	http_answer_add(&extra, "Cache-Control", "no-store, no-transform");
	const struct http_answer head = begin_answer(x->gateway, 200, "text/event-stream", &extra);
	http_stream_begin(x->request, &head);
}
