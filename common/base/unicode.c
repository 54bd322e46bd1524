#include "common/base/unicode.h"

#include <stdint.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/base/text.h"

static bool is_surrogate(uint32_t c)
{
	return c >= 0xd800 && c < 0xe000;
}

// The bytes of the character at the start of a terminated text; 0: it is no UTF-8.
static size_t read_utf8(const char *text, uint32_t *ret_char)
{
	static const uint32_t least[] = { 0, 0, 0x80, 0x800, 0x10000 };
	const uint8_t *at = (const uint8_t *)text;
	*ret_char = at[0];
	if (at[0] < 0x80)
		return 1;
	const size_t n = 1u + (at[0] >= 0xc0) + (at[0] >= 0xe0) + (at[0] >= 0xf0);
	if (n == 1 || at[0] >= 0xf8)
		return 0;
	uint32_t c = at[0] & (0x7fu >> n);
	for (size_t i = 1; i < n; i++) {
		if ((at[i] & 0xc0) != 0x80)
			return 0;
		c = c << 6 | (at[i] & 0x3fu);
	}
	*ret_char = c;
	return c >= least[n] && c <= 0x10ffff && !is_surrogate(c) ? n : 0;
}

static size_t write_utf8(uint32_t c, char *to)
{
	static const uint8_t first[] = { 0, 0, 0xc0, 0xe0, 0xf0 };
	const size_t n = 1u + (c >= 0x80) + (c >= 0x800) + (c >= 0x10000);
	for (size_t i = n - 1; i > 0; i--, c >>= 6)
		to[i] = (char)(0x80 | (c & 0x3f));
	to[0] = (char)(first[n] | c);
	return n;
}

// ---- files ----

static uint32_t read_unit(const uint8_t *at, bool is_big_endian)
{
	return (uint32_t)at[!is_big_endian] << 8 | at[is_big_endian];
}

// Returns the bytes written, or SIZE_MAX.
static size_t convert_utf16(const uint8_t *from, size_t n, bool is_big_endian, char *to)
{
	size_t used = 0;
	for (size_t i = 0; i + 1 < n; i += 2) {
		uint32_t c = read_unit(from + i, is_big_endian);
		const uint32_t next = i + 3 < n ? read_unit(from + i + 2, is_big_endian) : 0;
		if (c >> 10 == 0xd800 >> 10 && next >> 10 == 0xdc00 >> 10) {
			c = 0x10000 + ((c & 0x3ff) << 10 | (next & 0x3ff));
			i += 2;
		}
		if (c == 0 || is_surrogate(c))
			return SIZE_MAX;
		if (i > 0 || c != 0xfeff)
			used += write_utf8(c, to + used);
	}
	return n % 2 == 0 ? used : SIZE_MAX;
}

int unicode_decode_file(char **text, size_t *n, struct error *err)
{
	const uint8_t *from = (const uint8_t *)*text;
	if (*n >= 3 && memcmp(from, "\xef\xbb\xbf", 3) == 0) {
		*n -= 3;
		memmove(*text, from + 3, *n + 1);
		return 0;
	}
	if (*n < 2)
		return 0;
	const bool is_big_endian = from[0] == 0 || read_unit(from, true) == 0xfeff;
	if (!is_big_endian && from[1] != 0 && read_unit(from, false) != 0xfeff)
		return 0;
	char *to = memory_array(*n / 2 * 3 + 1, 1);
	if (to == NULL)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	const size_t used = convert_utf16(from, *n, is_big_endian, to);
	if (used == SIZE_MAX) {
		memory_free(to);
		return error_set(err, ERR_INVALID, "is not UTF-8 or UTF-16 text");
	}
	memory_free(*text);
	*text = to;
	*n = used;
	return 0;
}

// ---- showing ----

static bool steers_terminals(uint32_t c)
{
	return c < ' ' || (c >= 0x7f && c < 0xa0) || (c >= 0x2028 && c <= 0x202e) || (c >= 0x2066 && c <= 0x2069);
}

// Characters without a width, and spaces that look like the one of ASCII.
static bool is_invisible(uint32_t c)
{
	static const uint32_t ranges[][2] = { { 0xa0, 0xa0 },     { 0xad, 0xad },     { 0x34f, 0x34f },
		                                  { 0x61c, 0x61c },   { 0x115f, 0x1160 }, { 0x180b, 0x180f },
		                                  { 0x2000, 0x200f }, { 0x202f, 0x202f }, { 0x205f, 0x206f },
		                                  { 0x3000, 0x3000 }, { 0x3164, 0x3164 }, { 0xfe00, 0xfe0f },
		                                  { 0xfeff, 0xfeff }, { 0xffa0, 0xffa0 }, { 0xe0000, 0xe0fff } };
	for (size_t i = 0; i < sizeof ranges / sizeof *ranges && c >= ranges[i][0]; i++)
		if (c <= ranges[i][1])
			return true;
	return false;
}

size_t unicode_read_visible(const char *text, uint32_t *ret_char)
{
	const size_t n = read_utf8(text, ret_char);
	return steers_terminals(*ret_char) || is_invisible(*ret_char) ? 0 : n;
}

const char *unicode_escape(const char *text, char *buf, size_t size)
{
	size_t used = 0;
	while (*text != '\0') {
		uint32_t c;
		const size_t n = unicode_read_visible(text, &c);
		const bool is_plain = n > 0;
		const size_t n_shown = is_plain ? n : 4;
		if (used + n_shown >= size)
			break;
		if (is_plain)
			memcpy(buf + used, text, n);
		else
			(void)text_format(buf + used, size - used, "\\x%02x", (uint8_t)*text);
		used += n_shown;
		text += is_plain ? n : 1;
	}
	buf[used] = '\0';
	return buf;
}

void unicode_repair(char *text)
{
	while (*text != '\0') {
		uint32_t c;
		const size_t n = read_utf8(text, &c);
		if (n == 0)
			*text = '?';
		text += n > 0 ? n : 1;
	}
}
