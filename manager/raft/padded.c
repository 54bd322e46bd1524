#include "manager/raft/padded.h"

#include <string.h>

#include "common/base/bytes.h"

enum { WORD_BYTES = 8 };

#define CHECKED_WORD 0x64656b6365686321ULL // "!checked"

// Of the word of length, the content and its padding.
static size_t padded_bytes(size_t n)
{
	return WORD_BYTES + (n + WORD_BYTES - 1) / WORD_BYTES * WORD_BYTES;
}

int padded_encode(const uint8_t *bytes, size_t n, bool is_checked, struct raft_buffer *ret_buf)
{
	size_t len = padded_bytes(n) + (is_checked ? WORD_BYTES : 0);
	uint8_t *base = raft_calloc(1, len);
	if (base == NULL)
		return ERR_NO_MEMORY;
	store64(base, n);
	memcpy(base + WORD_BYTES, bytes, n);
	if (is_checked)
		store64(base + padded_bytes(n), CHECKED_WORD);
	*ret_buf = (struct raft_buffer){ .base = base, .len = len };
	return 0;
}

void padded_wrap(uint8_t *bytes, size_t n, uint64_t *length, struct raft_buffer *ret_bufs)
{
	static uint8_t zeros[WORD_BYTES];
	store64(length, n);
	ret_bufs[0] = (struct raft_buffer){ .base = length, .len = WORD_BYTES };
	ret_bufs[1] = (struct raft_buffer){ .base = bytes, .len = n };
	ret_bufs[2] = (struct raft_buffer){ .base = zeros, .len = padded_bytes(n) - WORD_BYTES - n };
}

bool padded_decode(const struct raft_buffer *buf, const uint8_t **ret_bytes, size_t *ret_n)
{
	if (buf->len < WORD_BYTES)
		return false;
	uint64_t n = load64(buf->base);
	if (n > buf->len - WORD_BYTES)
		return false;
	*ret_bytes = (const uint8_t *)buf->base + WORD_BYTES;
	*ret_n = n;
	return true;
}

bool padded_is_checked(const struct raft_buffer *buf)
{
	size_t n = padded_bytes(load64(buf->base));
	return buf->len == n + WORD_BYTES && load64((const uint8_t *)buf->base + n) == CHECKED_WORD;
}
