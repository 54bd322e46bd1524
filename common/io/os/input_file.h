// Reading a whole file that a user names; "-" is standard input.
#pragma once

#include <stddef.h>

#include "common/base/error.h"

// What sentences call it.
const char *input_file_name(const char *path);

// The bytes with a terminator behind them, for memory_free. A regular file that is too large is not read. ERR_IO, ERR_LIMIT,
// ERR_NO_MEMORY; the sentence begins with the file's name.
NODISCARD int input_file_read(const char *path, size_t max_bytes, char **ret_bytes, size_t *ret_n, struct error *err);

// The same as UTF-8 (unicode_decode_file). ERR_INVALID also when it is empty.
NODISCARD int input_file_read_text(const char *path, size_t max_bytes, char **ret_text, size_t *ret_n,
                                   struct error *err);
