// Bytes as the Raft library wants them: in memory of raft_malloc, in a whole number of 8-byte words. A word of length goes
// in front, so that the padding can be told from the content. A command that was checked has one more word behind the padding, which program
// version 0.1.0 does not look at.
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <raft.h>

#include "common/base/error.h"

NODISCARD int padded_encode(const uint8_t *bytes, size_t n, bool is_checked, struct raft_buffer *ret_buf);

// The same without a copy: PADDED_BUFFERS buffers that borrow the bytes and *length.
enum { PADDED_BUFFERS = 3 };
void padded_wrap(uint8_t *bytes, size_t n, uint64_t *length, struct raft_buffer *ret_bufs);

// The content, inside of the buffer. False when the buffer is not one of ours.
bool padded_decode(const struct raft_buffer *buf, const uint8_t **ret_bytes, size_t *ret_n);
bool padded_is_checked(const struct raft_buffer *buf); // of one that is
