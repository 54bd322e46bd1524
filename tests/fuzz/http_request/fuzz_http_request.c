// Any bytes as the beginning of an HTTP request: a path is inside them, and it does not matter in which pieces they came.
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/check.h"
#include "manager/http/http_request.h"
#include "tests/fuzz/reached.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const char *bytes = (const char *)data;
	struct http_request r;
	enum http_outcome whole = http_request_parse(bytes, size, &r);
	if (whole == HTTP_REQUEST) {
		REACHED("a request");
		CHECK(r.n_path > 0 && r.path > bytes && r.path + r.n_path <= bytes + size && r.path[0] == '/');
		CHECK(memchr(r.path, '?', r.n_path) == NULL && memchr(r.path, ' ', r.n_path) == NULL);
		if (http_request_is_for(&r, "/metrics"))
			REACHED("a request for the page");
	}
	enum http_outcome so_far = HTTP_MORE;
	for (size_t n = 1; n <= size && so_far == HTTP_MORE; n++) {
		char *piece = malloc(n); // so that ASan sees any byte beyond
		memcpy(piece, bytes, n);
		so_far = http_request_parse(piece, n, &r);
		free(piece);
	}
	CHECK(so_far == whole);
	return 0;
}
