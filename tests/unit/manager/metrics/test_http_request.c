// What is a request, what is none, and what it asks for.
#include "tests/support/suite.h"

#include <string.h>

#include "manager/http/http_request.h"

#define HOST "Host: x\r\n"

static const struct {
	const char *bytes;
	enum http_outcome want;
	const char *path; // of a request
} rows[] = {
	{ "GET /metrics HTTP/1.1\r\n" HOST "\r\n", HTTP_REQUEST, "/metrics" },
	{ "GET /metrics HTTP/1.1\nhost:x\n\n", HTTP_REQUEST, "/metrics" },
	{ "GET /metrics?a=/b HTTP/1.0\r\n\r\n", HTTP_REQUEST, "/metrics" },
	{ "GET http://mgr1:7410/metrics HTTP/1.1\r\n" HOST "\r\n", HTTP_REQUEST, "/metrics" },
	{ "POST / HTTP/1.1\r\n" HOST "Content-Length: 3\r\n\r\nabc", HTTP_REQUEST, "/" },
	{ "GET / HTTP/1.1\r\n" HOST "User-Agent: \tPrometheus/2.42 (\xc3\xa9)\r\nAccept:\r\n\r\n", HTTP_REQUEST, "/" },
	{ "", HTTP_MORE, NULL },
	{ "GET /metr", HTTP_MORE, NULL },
	{ "GET /metrics HTTP/1.1\r\n" HOST, HTTP_MORE, NULL },
	{ "GET /metrics HTTP/1.1\r\n" HOST "\r", HTTP_MORE, NULL },
	{ "\x16\x03\x01\x02", HTTP_BAD, NULL }, // TLS
	{ "GET /metrics HTTP/1.1\r\n\r\n", HTTP_BAD, NULL }, // without Host
	{ "GET /metrics HTTP/1.1\r\n" HOST HOST "\r\n", HTTP_BAD, NULL },
	{ "GET /metrics HTTP/1.1\r\n" HOST "A b: c\r\n", HTTP_BAD, NULL },
	{ "GET /metrics HTTP/1.1\r\n" HOST " folded\r\n", HTTP_BAD, NULL },
	{ "GET /metrics HTTP/1.1\r\n" HOST "A: \x01\r\n", HTTP_BAD, NULL },
	{ "GET /metrics HTTP/1.1\r\n" HOST "nothing\r\n", HTTP_BAD, NULL },
	{ "GET /metrics HTTP/2.0\r\n", HTTP_BAD, NULL },
	{ "GET /metrics\r\n", HTTP_BAD, NULL },
	{ "GET  HTTP/1.1\r\n", HTTP_BAD, NULL },
	{ "GET /a b HTTP/1.1\r\n", HTTP_BAD, NULL },
	{ "GET metrics HTTP/1.1\r\n", HTTP_BAD, NULL },
	{ "GET http://x HTTP/1.1\r\n", HTTP_BAD, NULL },
	{ "GET HTTP/1.1\r\n", HTTP_BAD, NULL },
	{ "\r\n", HTTP_BAD, NULL },
};

START_TEST(requests_are_told_from_other_bytes)
{
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		struct http_request r;
		enum http_outcome got = http_request_parse(rows[i].bytes, strlen(rows[i].bytes), &r);
		ck_assert_msg(got == rows[i].want, "%s: %d", rows[i].bytes, got);
		if (got == HTTP_REQUEST)
			ck_assert_msg(http_request_is_for(&r, rows[i].path), "%s: %.*s", rows[i].bytes, (int)r.n_path, r.path);
	}
}
END_TEST

START_TEST(a_request_may_come_byte_by_byte)
{
	static const char bytes[] = "HEAD /metrics HTTP/1.1\r\n" HOST "\r\n";
	struct http_request r;
	for (size_t n = 0; n < sizeof bytes - 1; n++)
		ck_assert_int_eq(http_request_parse(bytes, n, &r), HTTP_MORE);
	ck_assert_int_eq(http_request_parse(bytes, sizeof bytes - 1, &r), HTTP_REQUEST);
	ck_assert(r.is_head && !r.is_get);
	ck_assert(!http_request_is_for(&r, "/metric") && !http_request_is_for(&r, "/metrics/"));
}
END_TEST

SUITE_MAIN("HTTP requests", requests_are_told_from_other_bytes, a_request_may_come_byte_by_byte)
