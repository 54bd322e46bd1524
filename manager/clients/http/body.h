// The bytes of a request or an answer. Many answers can share one body.
//
// Threads: one at a time, for all references to a body.
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct http_body {
	uint32_t n_refs;
	size_t n;
	size_t capacity;
	char *bytes;
};

// Takes bytes from malloc. Returns NULL if they are NULL or memory is short.
struct http_body *http_body_take(char *bytes, size_t n);

// Creates the body if *body is NULL, and keeps a terminator after its bytes. False: memory is short.
bool http_body_append(struct http_body **body, const char *bytes, size_t n);

// These accept NULL.
struct http_body *http_body_ref(struct http_body *body);
void http_body_unref(struct http_body *body);
void http_body_clear(struct http_body **body); // gives up the reference, and leaves NULL

static inline size_t http_body_size(const struct http_body *body)
{
	return body != NULL ? body->n : 0;
}
