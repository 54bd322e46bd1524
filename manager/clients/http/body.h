// The bytes of a request or an answer. Many answers can share one body.
//
// Threads: one at a time, for all references to a body.
#pragma once

#include <stddef.h>
#include <stdint.h>

struct http_body {
	uint32_t n_refs;
	size_t n;
	size_t capacity;
	char *bytes;
};

// Creates a body from bytes that come from malloc, and takes ownership of them. Returns NULL if `bytes` is NULL, or if
// out of memory.
struct http_body *http_body_take(char *bytes, size_t n);

// Appends bytes to *body, which is created if it is NULL, and keeps a terminator after them. Returns false if out of
// memory.
bool http_body_append(struct http_body **body, const char *bytes, size_t n);

// Takes a reference to the body, and returns the body. Accepts NULL.
struct http_body *http_body_ref(struct http_body *body);
// Releases a reference, and frees the body with the last one. Accepts NULL.
void http_body_unref(struct http_body *body);
// Releases the reference in *body, if there is one, and sets *body to NULL.
void http_body_clear(struct http_body **body);

// Returns the body's length in bytes, or 0 for NULL.
static inline size_t http_body_size(const struct http_body *body)
{
	return body != nullptr ? body->n : 0;
}
