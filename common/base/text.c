#include "common/base/text.h"

#include <stdio.h> // vsnprintf into caller's memory; no stream is touched
#include <string.h>

bool text_vformat(char *buf, size_t size, const char *format, va_list args)
{
	int n = vsnprintf(buf, size, format, args);
	return n >= 0 && (size_t)n < size;
}

bool text_format(char *buf, size_t size, const char *format, ...)
{
	va_list args;
	va_start(args, format);
	bool whole = text_vformat(buf, size, format, args);
	va_end(args);
	return whole;
}

bool text_copy(char *buf, size_t size, const char *src)
{
	size_t n = strlen(src) + 1;
	if (n > size)
		return false;
	memcpy(buf, src, n);
	return true;
}

bool text_parse_u64(const char *text, uint64_t min, uint64_t max, uint64_t *ret_value)
{
	uint64_t value = 0;
	if (*text == '\0')
		return false;
	for (const char *p = text; *p != '\0'; p++) {
		if (*p < '0' || *p > '9')
			return false;
		uint64_t digit = (uint64_t)(*p - '0');
		if (value > (UINT64_MAX - digit) / 10)
			return false;
		value = value * 10 + digit;
	}
	if (value < min || value > max)
		return false;
	*ret_value = value;
	return true;
}

static bool is_alnum(char c)
{
	return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9');
}

bool text_is_name(const char *text)
{
	if (!is_alnum(text[0]))
		return false;
	size_t n = 1;
	for (; text[n] != '\0'; n++) {
		if (n >= NAME_BYTES - 1)
			return false;
		if (!is_alnum(text[n]) && strchr("._-", text[n]) == NULL)
			return false;
	}
	return true;
}

bool text_is_path(const char *text)
{
	size_t n_part = 0; // characters of the part that we are in
	size_t n_dots = 0;
	size_t n = 0;
	if (text[0] != '/')
		return false;
	for (n = 1; n < NAME_BYTES; n++) {
		const char c = text[n];
		const bool is_end = c == '/' || c == '\0';
		if (is_end && (n_part == 0 || (n_part == n_dots && n_part <= 2)))
			return false;
		if (c == '\0')
			return true;
		if (!is_end && !is_alnum(c) && strchr("._-", c) == NULL)
			return false;
		n_part = is_end ? 0 : n_part + 1;
		n_dots = is_end ? 0 : n_dots + (c == '.');
	}
	return false;
}

static size_t least(size_t a, size_t b)
{
	return a < b ? a : b;
}

// Levenshtein's distance, row by row.
bool text_is_like(const char *a, const char *b)
{
	enum { LONGEST = 32 };
	size_t row[LONGEST + 1]; // from what was read of `a` to each beginning of `b`
	size_t n_a = strlen(a);
	size_t n_b = strlen(b);
	if (n_a > LONGEST || n_b > LONGEST)
		return false;
	for (size_t j = 0; j <= n_b; j++)
		row[j] = j;
	for (size_t i = 0; i < n_a; i++) {
		size_t diagonal = row[0];
		row[0] = i + 1;
		for (size_t j = 0; j < n_b; j++) {
			size_t replaced = diagonal + (a[i] != b[j]);
			diagonal = row[j + 1];
			row[j + 1] = least(replaced, 1 + least(row[j], row[j + 1]));
		}
	}
	return row[n_b] * 3 <= (n_a > n_b ? n_a : n_b);
}

bool text_is_host_name(const char *text)
{
	for (;;) {
		const size_t n = strspn(text, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_-");
		if (n == 0 || n > 63 || text[n] != '.')
			return n > 0 && n <= 63 && text[n] == '\0';
		text += n + 1;
	}
}
