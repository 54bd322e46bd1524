// Reading a whole file that a user names; "-" is standard input.
#pragma once

#include <stddef.h>

#include "common/base/error.h"

// Returns the file's name for messages: the path, or "standard input" for "-".
const char *input_file_name(const char *path);

// Reads the whole file, and adds a terminator. The caller frees *ret_bytes with memory_free. A regular file that is too
// large is not read. Fails with ERR_IO, ERR_LIMIT or ERR_NO_MEMORY, and a message that begins with the file's name.
NODISCARD int input_file_read(const char *path, size_t max_bytes, char **ret_bytes, size_t *ret_n, struct error *err);

// Reads a file as input_file_read does, and removes UTF-8's byte order mark. Also fails with ERR_INVALID if the file is
// empty, or has zero bytes as UTF-16 does. Other bytes are left to the parser, which may skip them in a comment.
NODISCARD int input_file_read_text(const char *path, size_t max_bytes, char **ret_text, size_t *ret_n,
                                   struct error *err);

// Reads a file as input_file_read_text does, but passes zero bytes on, since libyaml reads UTF-16 by itself.
NODISCARD int input_file_read_document(const char *path, size_t max_bytes, char **ret_text, size_t *ret_n,
                                       struct error *err);
