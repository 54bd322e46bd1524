// Text from outside: files as editors save them, and words that must stay words on a terminal and in a log.
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "common/base/error.h"

// Makes the n bytes of a file UTF-8 without a byte order mark; UTF-16 is known by its mark or by its zeros. *text is of memory_array and
// has a terminator behind its n bytes, before and after; it may be replaced. ERR_INVALID, ERR_NO_MEMORY: it is still the caller's.
NODISCARD int unicode_decode_file(char **text, size_t *n, struct error *err);

// Copies text with \x1b for each byte of a control or invisible character, of a mark that reverses the direction of text, and of what is no UTF-8.
// What does not fit into size >= 1 is cut between characters. Doing it twice changes nothing. Returns buf.
#define UNICODE_ESCAPED_BYTES(n) (4 * (n) + 1)
const char *unicode_escape(const char *text, char *buf, size_t size);

// The bytes of the character at the start of the text. 0: unicode_escape would escape it.
size_t unicode_read_visible(const char *text, uint32_t *ret_char);

// Replaces each byte that is no UTF-8 by '?'.
void unicode_repair(char *text);
