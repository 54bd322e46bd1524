// Reading a whole file that a user names; "-" is standard input.
#pragma once

#include <stddef.h>

#include "common/base/error.h"

// Returns the file's name for messages: the path, or "standard input" for "-".
const char *input_file_name(const char *path);

// Reads the whole file, and adds a terminator. The caller frees *ret_bytes with memory_free. A regular file that is too
// large is not read. Fails with ERR_IO, ERR_LIMIT or ERR_NO_MEMORY, and a message that begins with the file's name.
NODISCARD int input_file_read(const char *path, size_t max_bytes, char **ret_bytes, size_t *ret_n, struct error *err);

// Reads a file as input_file_read does, and converts it to UTF-8 with unicode_decode_file. Also fails with ERR_INVALID
// if the file is empty or cannot be converted.
NODISCARD int input_file_read_text(const char *path, size_t max_bytes, char **ret_text, size_t *ret_n,
                                   struct error *err);
