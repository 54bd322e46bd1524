#include "common/base/prose.h"

#include <string.h>

#include "common/base/text.h"

// The dots fill the buffer, so nothing can be appended behind them.
static void prose_mark_cut(char *buf, size_t size)
{
	size_t n = size - sizeof "...";
	while (n > 0 && (buf[n] & 0xc0) == 0x80) // within a character of UTF-8
		n--;
	memset(buf + n, '.', size - 1 - n);
	buf[size - 1] = '\0';
}

void prose_vformat(char *buf, size_t size, const char *format, va_list args)
{
	if (!text_vformat(buf, size, format, args))
		prose_mark_cut(buf, size);
}

void prose_append(char *buf, size_t size, const char *format, ...)
{
	const size_t n = strlen(buf);
	va_list args;
	va_start(args, format);
	if (!text_vformat(buf + n, size - n, format, args))
		prose_mark_cut(buf, size);
	va_end(args);
}
