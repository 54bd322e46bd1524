#include "common/wire/state_header.h"

#include <string.h>

#include "common/base/hash.h"

enum { CHECKSUM_AT = 3, FIELDS_AT = 11 };

static_assert(FIELDS_AT + sizeof(struct state_header) == STATE_HEADER_BYTES, "the layout is stored");
static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__, "the numbers are stored as they are");

static const uint8_t tag[CHECKSUM_AT] = { 0x82, 0x7d, STATE_HEADER_BYTES - CHECKSUM_AT };

static uint64_t compute_checksum(const struct state_header *h, const uint8_t *snapshot)
{
	return hash_bytes(snapshot, h->n_bytes, hash_bytes(h, sizeof *h, 0));
}

void state_header_encode(const struct state_header *h, const uint8_t *snapshot, uint8_t out[STATE_HEADER_BYTES])
{
	const uint64_t checksum = compute_checksum(h, snapshot);
	memcpy(out, tag, sizeof tag);
	memcpy(out + CHECKSUM_AT, &checksum, sizeof checksum);
	memcpy(out + FIELDS_AT, h, sizeof *h);
}

int state_header_decode(const uint8_t *file, size_t n, struct state_header *ret_header)
{
	struct state_header h;
	uint64_t checksum;
	if (n < sizeof tag || memcmp(file, tag, sizeof tag) != 0)
		return ERR_NOT_FOUND;
	if (n < STATE_HEADER_BYTES)
		return ERR_MALFORMED;
	memcpy(&checksum, file + CHECKSUM_AT, sizeof checksum);
	memcpy(&h, file + FIELDS_AT, sizeof h);
	if (h.n_bytes > n - STATE_HEADER_BYTES || checksum != compute_checksum(&h, file + STATE_HEADER_BYTES))
		return ERR_MALFORMED;
	*ret_header = h;
	return 0;
}
