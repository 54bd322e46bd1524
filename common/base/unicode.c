#include "common/base/unicode.h"

#include <string.h>
#include <utf8proc.h>

#include "common/base/text.h"

size_t unicode_remove_bom(char *text, size_t n)
{
	const size_t n_mark = strlen(UNICODE_BOM);
	if (strncmp(text, UNICODE_BOM, n_mark) != 0)
		return n;
	memmove(text, text + n_mark, n - n_mark + 1);
	return n - n_mark;
}

// Decodes the first character of a terminated text, and returns its length in bytes. Returns 0 if it is not UTF-8.
static size_t read_utf8(const char *text, int32_t *ret_char)
{
	const utf8proc_ssize_t n = utf8proc_iterate((const uint8_t *)text, -1, ret_char);
	return n > 0 ? (size_t)n : 0;
}

// Returns false for controls, for characters without a width, and for spaces that look like the one of ASCII. A
// terminal may know a character that the library does not, so unassigned ones count as invisible too.
static bool is_visible(int32_t c)
{
	const utf8proc_property_t *property = utf8proc_get_property(c);
	switch (property->category) {
	case UTF8PROC_CATEGORY_CC:
	case UTF8PROC_CATEGORY_CF:
	case UTF8PROC_CATEGORY_CN:
	case UTF8PROC_CATEGORY_ZL:
	case UTF8PROC_CATEGORY_ZP: return false;
	case UTF8PROC_CATEGORY_ZS: return c == ' ';
	default: return !property->ignorable;
	}
}

size_t unicode_read_visible(const char *text, uint32_t *ret_char)
{
	int32_t c;
	const size_t n = read_utf8(text, &c);
	*ret_char = (uint32_t)c;
	return n > 0 && is_visible(c) ? n : 0;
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
			text_format(buf + used, size - used, "\\x%02x", (uint8_t)*text);
		used += n_shown;
		text += is_plain ? n : 1;
	}
	buf[used] = '\0';
	return buf;
}

void unicode_repair(char *text)
{
	while (*text != '\0') {
		int32_t c;
		const size_t n = read_utf8(text, &c);
		if (n == 0)
			*text = '?';
		text += n > 0 ? n : 1;
	}
}
