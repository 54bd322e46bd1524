#include "manager/clients/http/body.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/memory.h"

struct http_body *http_body_take(char *bytes, size_t n)
{
	struct http_body *body = bytes != nullptr ? memory_array(1, sizeof *body) : nullptr;
	if (body != nullptr)
		*body = (struct http_body){ .n_refs = 1, .n = n, .capacity = n, .bytes = bytes };
	else
		free(bytes);
	return body;
}

bool http_body_append(struct http_body **body, const char *bytes, size_t n)
{
	if (*body == nullptr)
		*body = http_body_take(calloc(1, 1), 0);
	struct http_body *b = *body;
	if (b == nullptr)
		return false;
	if (b->n + n >= b->capacity) {
		const size_t capacity = b->n + b->n / 2 + n + 1;
		char *larger = memory_resize(b->bytes, capacity, 1);
		if (larger == nullptr)
			return false;
		b->bytes = larger;
		b->capacity = capacity;
	}
	memcpy(b->bytes + b->n, bytes, n);
	b->n += n;
	b->bytes[b->n] = '\0';
	return true;
}

struct http_body *http_body_ref(struct http_body *body)
{
	if (body != nullptr)
		body->n_refs++;
	return body;
}

void http_body_unref(struct http_body *body)
{
	if (body == nullptr || --body->n_refs > 0)
		return;
	memory_free(body->bytes);
	memory_free(body);
}

void http_body_clear(struct http_body **body)
{
	http_body_unref(*body);
	*body = nullptr;
}
