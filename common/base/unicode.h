// UTF-8 from outside, decoded by libutf8proc: words that must stay words on a terminal and in a log.
#pragma once

#include <stddef.h>
#include <stdint.h>

#define UNICODE_BOM "\xef\xbb\xbf"

// Removes the byte order mark that editors on Windows put before UTF-8, and returns the new length. The text has a
// terminator after its n bytes, before and after the call.
size_t unicode_remove_bom(char *text, size_t n);

// Copies the text into `buf`, with an escape like \x1b for each byte of a control or invisible character, of a mark
// that reverses the direction of text, and of invalid UTF-8. Text that does not fit into `size`, which is at least 1,
// is cut between characters. Escaping twice changes nothing. Returns `buf`.
#define UNICODE_ESCAPED_BYTES(n) (4 * (n) + 1)
const char *unicode_escape(const char *text, char *buf, size_t size);

// Decodes the first character of the text, and returns its length in bytes. Returns 0 if unicode_escape would escape
// it.
size_t unicode_read_visible(const char *text, uint32_t *ret_char);

// Replaces each byte that is not valid UTF-8 with '?'.
void unicode_repair(char *text);
