// Any bytes as a file of saved state, and as a snapshot whose file is then cut short or altered.
#include <stdlib.h>
#include <string.h>

#include "common/base/check.h"
#include "common/wire/state_header.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct state_header header;
	if (state_header_decode(data, size, &header) == 0)
		CHECK(header.n_bytes <= size - STATE_HEADER_BYTES);
	if (size == 0)
		return 0;
	const size_t n = STATE_HEADER_BYTES + size;
	uint8_t *file = malloc(n);
	CHECK(file != NULL);
	state_header_encode(&(struct state_header){ .n_bytes = size }, data, file);
	memcpy(file + STATE_HEADER_BYTES, data, size);
	CHECK(state_header_decode(file, n, &header) == 0 && header.n_bytes == size);
	CHECK(state_header_decode(file, data[0] % n, &header) != 0);
	file[data[0] % n] ^= 1;
	CHECK(state_header_decode(file, n, &header) != 0);
	free(file);
	return 0;
}
