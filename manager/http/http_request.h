// The head of an HTTP/1 request (RFC 9112), as far as a server of one page must know it: method and path. Header fields are checked for their
// form and otherwise ignored; a body is not read. Pure. Fuzz target: tests/fuzz/http_request/fuzz_http_request.c.
#pragma once

#include <stdbool.h>
#include <stddef.h>

#define HTTP_HEAD_MAX_BYTES 8192

enum http_outcome {
	HTTP_MORE, // so far it may become a request
	HTTP_REQUEST,
	HTTP_BAD, // it is none, whatever follows
};

struct http_request {
	bool is_get;
	bool is_head;
	size_t n_path;
	const char *path; // begins with '/'; without the query; points into the bytes, and is not terminated
};

// Of the first n bytes that came. *ret_request is set on HTTP_REQUEST.
enum http_outcome http_request_parse(const char *bytes, size_t n, struct http_request *ret_request);

bool http_request_is_for(const struct http_request *r, const char *path);
