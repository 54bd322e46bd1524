// Any bytes as the beginning of an HTTP response: what is found is a status, and it does not matter in which pieces they came.
#include <stdlib.h>
#include <string.h>

#include "common/base/check.h"
#include "hostagent/core/health/probes/http_status.h"
#include "tests/fuzz/reached.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void read_response(const uint8_t *data, size_t size)
{
	static const struct probe_what what = { .expect_min = 200, .expect_max = 399 };
	struct http_response whole = { 0 };
	struct http_response pieces = { 0 };
	uint16_t status = 0;
	uint16_t of_pieces = 0;
	enum http_status_outcome so_far = HTTP_STATUS_MORE;
	for (size_t i = 0; i < size; i++)
		so_far = http_response_read(&pieces, &what, data + i, 1, &of_pieces);
	CHECK(http_response_read(&whole, &what, data, size, &status) == so_far && status == of_pieces);
	CHECK(status == 0 || status == 101 || status >= 200);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	read_response(data, size);
	char reason[PROBE_OBJECTION_BYTES] = "status 500";
	http_status_append_check(data, size, reason);
	for (const char *c = reason; *c != '\0'; c++)
		CHECK(*c >= ' ' && *c <= '~');
	uint16_t status = 0;
	enum http_status_outcome whole = http_status_parse(data, size, &status);
	CHECK((whole == HTTP_STATUS_FOUND) == (status >= 100 && status <= 599));
	if (whole == HTTP_STATUS_FOUND)
		REACHED("a status");
	enum http_status_outcome so_far = HTTP_STATUS_MORE;
	for (size_t n = 0; n <= size && so_far == HTTP_STATUS_MORE; n++) {
		uint8_t *piece = malloc(n); // so that ASan sees any byte beyond
		uint16_t of_piece = 0;
		if (n > 0)
			memcpy(piece, data, n);
		so_far = http_status_parse(piece, n, &of_piece);
		CHECK(so_far != HTTP_STATUS_FOUND || of_piece == status);
		free(piece);
	}
	CHECK(so_far == whole);
	return 0;
}
