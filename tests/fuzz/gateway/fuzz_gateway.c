// The whole gateway, from the bytes of a request to its answer, with a real manager behind it.
//
// The input begins with three bytes:
//
//   the caller      a letter of CALLERS. Its credentials are inserted behind each request line
//   the memory      '-', or else the room that an operation has before it meets its tenant's limit
//   the form        '-' if the rest is sent as it is. With '+', the body gets its Content-Length. Any other byte also
//                   chooses the method and path of an operation, and the rest begins with the query
#include "common/base/check.h"
#include "manager/clients/api/table/operations.h"
#include "manager/clients/gateway/allowance.h"
#include "tests/fuzz/gateway/site.h"
#include "tests/fuzz/reached.h"

#define CALLERS "ovptrsc-" // the roles of site.h, a tenant's cookie, and no token
#define HEAD_BYTES 3

int LLVMFuzzerInitialize(int *argc, char ***argv);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static size_t n_room_bytes; // SIZE_MAX: all that is usual

// NOLINTBEGIN(bugprone-reserved-identifier): the linker's names
void __real_allowance_begin(struct allowance *a, struct client *client, bool is_read);
void __wrap_allowance_begin(struct allowance *a, struct client *client, bool is_read);

// Makes an operation believe that it has taken nearly all its memory, so that a short input meets the limit anywhere.
void __wrap_allowance_begin(struct allowance *a, struct client *client, bool is_read)
{
	__real_allowance_begin(a, client, is_read);
	if (n_room_bytes != SIZE_MAX && a->n_tenants > 0)
		a->meter.n_bytes = (int64_t)(BUDGET_OPERATION_BYTES - n_room_bytes);
}
// NOLINTEND(bugprone-reserved-identifier)

// ---- the request ----

static void append(struct http_body **request, const char *text)
{
	CHECK(http_body_append(request, text, strlen(text)));
}

static void append_credentials(struct http_body **request, char caller)
{
	const size_t role = (size_t)(strchr(CALLERS, caller) - CALLERS);
	append(request, "Host: lb\r\n");
	if (caller == '-')
		return;
	if (caller == 's')
		append(request, "Origin: http://lb\r\nX-Forwarded-User: zo\xc3\xab\r\nX-Forwarded-Groups: shop\r\n"
		                "X-Ananta-Proxy-Token: ");
	else
		append(request, caller == 'c' ? "Origin: http://lb\r\nCookie: ananta-80=" : "Authorization: Bearer ");
	append(request, site_tokens[caller == 'c' ? AS_TENANT : role]);
	append(request, "\r\n");
}

static const struct operation *choose_operation(uint8_t number)
{
	for (;;)
		for (const struct api_area *const *area = api_areas; *area != NULL; area++)
			for (const struct operation *op = (*area)->operations; op->name != NULL; op++)
				if (number-- == 0)
					return op;
}

static void append_path(struct http_body **request, const struct operation *op)
{
	static const char *const values[][2] = { { "{vip}", "web" },     { "{dip}", "10.1.1.11" }, { "{tenant}", "shop" },
		                                     { "{role}", "tenant" }, { "{network}", "prod" },  { "{version}", "1" } };
	append(request, op->method);
	append(request, " ");
	for (struct span rest = span_of(op->path + 1); rest.n > 0;) {
		struct span segment = span_cut(&rest, '/');
		for (size_t i = 0; i < sizeof values / sizeof *values; i++)
			if (span_equals(segment, values[i][0]))
				segment = span_of(values[i][1]);
		if (segment.at[0] == '{')
			segment = span_of("web");
		append(request, "/");
		CHECK(http_body_append(request, segment.at, segment.n));
	}
}

// Takes the text up to the mark and the mark itself, or else all of it. False: there is no mark.
static bool move_through(struct span *rest, const char *mark, struct http_body **request)
{
	const char *found = memmem(rest->at, rest->n, mark, strlen(mark));
	const size_t n = found != NULL ? (size_t)(found - rest->at) + strlen(mark) : rest->n;
	CHECK(http_body_append(request, rest->at, n));
	*rest = (struct span){ rest->at + n, rest->n - n };
	return found != NULL;
}

static struct http_body *make_request(char caller, uint8_t form, struct span rest)
{
	struct http_body *request = NULL;
	char length[64];
	if (form == '-') {
		while (move_through(&rest, " HTTP/1.1\n", &request))
			append_credentials(&request, caller);
		return request;
	}
	if (form != '+')
		append_path(&request, choose_operation(form));
	const char *body = memmem(rest.at, rest.n, "\n\n", 2);
	(void)text_format(length, sizeof length, "Content-Length: %zu\r\n",
	                  body != NULL ? rest.n - (size_t)(body + 2 - rest.at) : 0);
	(void)move_through(&rest, "\n", &request);
	append_credentials(&request, caller);
	append(&request, length);
	CHECK(http_body_append(&request, rest.at, rest.n));
	return request;
}

// ---- the answer ----

static bool contains(const struct http_body *text, const char *word)
{
	return text != NULL && memmem(text->bytes, text->n, word, strlen(word)) != NULL;
}

// The gateway quotes requests, and the manager remembers them.
static bool could_be_quoted(const struct http_body *request)
{
	return contains(request, SITE_FOREIGN_WORD) || contains(request, "out of memory") ||
	       contains(request, "HTTP/1.1 50");
}

static void check_answer(const struct http_body *answer, char caller)
{
	const bool may_see_bank = strchr("ovp", caller) != NULL;
	CHECK(answer == NULL || strncmp(answer->bytes, "HTTP/1.1 ", strlen("HTTP/1.1 ")) == 0);
	CHECK(!contains(answer, "HTTP/1.1 500 ") && !contains(answer, "HTTP/1.1 502 "));
	CHECK(n_room_bytes != SIZE_MAX || !contains(answer, "out of memory"));
	CHECK(may_see_bank || !contains(answer, SITE_FOREIGN_WORD));
	if (caller == 'o' && contains(answer, SITE_FOREIGN_WORD))
		REACHED("an operator sees the other tenant");
	if (caller == 't' && contains(answer, "HTTP/1.1 201 "))
		REACHED("a tenant creates something");
	if (caller == 'v' && contains(answer, "HTTP/1.1 403 "))
		REACHED("a viewer is refused");
	if (caller == 'p' && contains(answer, "\"role\":\"placer\""))
		REACHED("a placer's session");
	if (caller == 'r' && contains(answer, "text/event-stream"))
		REACHED("a stream of a read-only token");
	if (caller == 's' && contains(answer, "\"person_name\""))
		REACHED("a person signs on");
	if (caller == 'c' && contains(answer, "\"plan\""))
		REACHED("a plan with a cookie");
	if (contains(answer, "MiB of the gateway's memory"))
		REACHED("an operation meets its limit");
}

// A search for leaks after each input would stop the gateway's threads. The one at the exit remains.
int LLVMFuzzerInitialize(int *argc, char ***argv)
{
#ifdef __clang__
	static char *words[64];
	CHECK(*argc + 2 < (int)(sizeof words / sizeof *words));
	memcpy(words, *argv, (size_t)*argc * sizeof *words);
	words[(*argc)++] = "-detect_leaks=0";
	*argv = words;
#endif
	site_begin();
	CHECK(atexit(site_end) == 0);
	return 0;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	if (size <= HEAD_BYTES)
		return 0;
	const char caller =
		(char)(data[0] != 0 && strchr(CALLERS, data[0]) != NULL ? data[0] : CALLERS[data[0] % strlen(CALLERS)]);
	n_room_bytes = data[1] == '-' ? SIZE_MAX : (size_t)data[1] * data[1] * 32;
	struct http_body *request =
		make_request(caller, data[2], (struct span){ (const char *)data + HEAD_BYTES, size - HEAD_BYTES });
	if (!could_be_quoted(request)) {
		struct http_body *answer = site_send(request->bytes, request->n);
		check_answer(answer, caller);
		CHECK(site_repair() || caller == 'o');
		http_body_unref(answer);
	}
	http_body_unref(request);
	return 0;
}
