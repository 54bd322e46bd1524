#include "manager/clients/gateway/request/reply.h"

#include <stdcountof.h>
#include <stdlib.h>
#include <zlib.h>

#include "common/base/prose.h"
#include "common/base/unicode.h"

enum { GZIP_FROM_BYTES = 4096, GZIP_WINDOW_BITS = 15 + 16, GZIP_MEMORY_LEVEL = 8 };

// The first row that fits applies.
static const struct problem_kind {
	unsigned status;
	enum error_code code;
	const char *name;
	const char *title;
} kinds[] = {
	{ 400, ERR_OK, "bad-request", "Bad request" },
	{ 401, ERR_UNAUTHENTICATED, "unauthenticated", "No valid token" },
	{ 403, ERR_DENIED, "denied", "Not allowed" },
	{ 404, ERR_NOT_FOUND, "not-found", "Not found" },
	{ 405, ERR_OK, "method-not-allowed", "Method not allowed" },
	{ 408, ERR_OK, "too-slow", "Request too slow" },
	{ 409, ERR_CONFLICT, "conflict", "Conflict" },
	{ 409, ERR_LIMIT, "limit", "Quota or limit reached" },
	{ 409, ERR_VERSION, "version", "Upgrade needed" },
	{ 412, ERR_OK, "outdated", "Precondition failed" },
	{ 413, ERR_OK, "too-large", "Body too large" },
	{ 414, ERR_OK, "target-too-long", "URL too long" },
	{ 415, ERR_OK, "media-type", "Unsupported media type" },
	{ 422, ERR_INVALID, "invalid", "Invalid change" },
	{ 429, ERR_OK, "too-many-requests", "Too many requests" },
	{ 431, ERR_OK, "head-too-large", "Header fields too large" },
	{ 503, ERR_UNAVAILABLE, "unavailable", "Unavailable" },
	{ 503, ERR_NOT_LEADER, "unavailable", "Unavailable" },
	{ 503, ERR_NO_MEMORY, "unavailable", "Unavailable" },
	{ 504, ERR_TIMEOUT, "timeout", "No answer in time" },
	{ 502, ERR_OK, "managers-failed", "The managers failed" },
};
static const struct problem_kind *const last_kind = &kinds[countof(kinds) - 1];

bool problem_set(struct problem *p, unsigned status, const char *format, ...)
{
	va_list args;
	*p = (struct problem){ .status = status };
	va_start(args, format);
	prose_vformat(p->err.text, sizeof p->err.text, format, args);
	va_end(args);
	return false;
}

bool problem_set_field(struct problem *p, unsigned status, const char *field, const char *text)
{
	problem_set(p, status, "%.100s: %s", field, text);
	text_copy(p->err.field, sizeof p->err.field, field);
	return false;
}

void problem_from_call(struct problem *p, const struct api_call *call)
{
	*p = (struct problem){ .status = error_row(&call->err)->http_status, .err = call->err };
	error_spell_for_http(&p->err);
	if (p->status >= 429) // the request is not at fault
		p->err.field[0] = '\0';
}

// Problems quote the request, which need not be UTF-8.
static json_t *make_text(const char *text)
{
	char escaped[UNICODE_ESCAPED_BYTES(ERROR_TEXT_BYTES)];
	return json_string(unicode_escape(text, escaped, sizeof escaped));
}

struct reply reply_from_problem(const struct problem *p)
{
	const struct problem_kind *kind = kinds;
	while (kind < last_kind &&
	       (kind->status != p->status || (kind->code != ERR_OK && p->err.code != ERR_OK && kind->code != p->err.code)))
		kind++;
	json_auto_t *document = json_pack("{s:s+, s:s, s:i, s:o, s:o*}", "type", "urn:ananta:problem:", kind->name, "title",
	                                  kind->title, "status", (int)p->status, "detail", make_text(p->err.text), "field",
	                                  p->err.field[0] != '\0' ? make_text(p->err.field) : nullptr);
	struct reply r = reply_from_json(p->status, document);
	r.type = r.body != nullptr ? "application/problem+json" : nullptr;
	return r;
}

static int append_to_body(const char *bytes, size_t n, void *body)
{
	return http_body_append(body, bytes, n) ? 0 : -1;
}

static bool append_json(struct http_body **body, const json_t *value)
{
	const size_t flags = JSON_COMPACT | JSON_ENCODE_ANY | JSON_REAL_PRECISION(15);
	return json_dump_callback(value, append_to_body, body, flags) == 0;
}

bool reply_print_item(struct http_body **list, const json_t *item)
{
	return http_body_append(list, *list == nullptr ? "[" : ",", 1) && append_json(list, item);
}

// The list may be huge, so the rest of the reply is copied around it.
void reply_insert_list(struct reply *r, struct http_body *list)
{
	static const char place[] = "\":\"\\u0000\"";
	const char *at = r->body != nullptr ? strstr(r->body->bytes, place) : nullptr;
	const char *rest = at != nullptr ? at + strlen(place) : "";
	const size_t n_before = at != nullptr ? (size_t)(at - r->body->bytes) + strlen("\":") : 0;
	if (at == nullptr || !http_body_append(&list, "]", 1) || !http_body_append(&list, rest, strlen(rest)) ||
	    !http_body_append(&list, r->body->bytes, n_before)) {
		http_body_unref(list);
		reply_fini(r);
		r->status = 503;
		return;
	}
	memmove(list->bytes + n_before, list->bytes, list->n - n_before);
	memcpy(list->bytes, r->body->bytes, n_before);
	http_body_unref(r->body);
	r->body = list;
}

struct reply reply_from_json(unsigned status, const json_t *value)
{
	struct reply r = { .status = status, .type = "application/json" };
	if (append_json(&r.body, value) && http_body_append(&r.body, "\n", 1))
		return r;
	reply_fini(&r);
	return (struct reply){ .status = 503 };
}

struct reply reply_from_text(const char *type, char *text, size_t n)
{
	struct http_body *body = http_body_take(text, n);
	return (struct reply){ .status = body != nullptr ? 200 : 503, .type = type, .body = body };
}

void reply_compress(struct reply *r)
{
	z_stream z = {};
	char block[1 << 14];
	if (http_body_size(r->body) < GZIP_FROM_BYTES ||
	    deflateInit2(&z, Z_BEST_SPEED, Z_DEFLATED, GZIP_WINDOW_BITS, GZIP_MEMORY_LEVEL, Z_DEFAULT_STRATEGY) != Z_OK)
		return;
	z.next_in = (Bytef *)r->body->bytes;
	z.avail_in = (uInt)r->body->n;
	int code = Z_OK;
	while (code == Z_OK) {
		z.next_out = (Bytef *)block;
		z.avail_out = sizeof block;
		code = deflate(&z, Z_FINISH);
		if (!http_body_append(&r->gzipped, block, sizeof block - z.avail_out))
			code = Z_MEM_ERROR;
	}
	(void)deflateEnd(&z);
	if (code != Z_STREAM_END)
		http_body_clear(&r->gzipped);
}

struct reply reply_share(const struct reply *r)
{
	http_body_ref(r->body);
	http_body_ref(r->gzipped);
	return *r;
}

size_t reply_size(const struct reply *r)
{
	return http_body_size(r->body) + http_body_size(r->gzipped);
}

void reply_fini(struct reply *r)
{
	http_body_unref(r->body);
	http_body_unref(r->gzipped);
	*r = (struct reply){};
}
