#include "common/io/os/log.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "common/base/text.h"
#include "common/base/unicode.h"

#define LINE_BYTES 1024
#define CUT_MARK " cut=true" // comes on top of LINE_BYTES

static enum log_level min_level = LOG_INFO;

void log_set_level(enum log_level level)
{
	min_level = level;
}

bool log_is_enabled(enum log_level level)
{
	return level >= min_level;
}

const char *log_priority(enum log_level level)
{
	static const char *const priorities[] = { "<7>", "<6>", "<4>", "<3>" };
	const char *journal = getenv("JOURNAL_STREAM");
	char own[48];
	struct stat st;
	if (journal == NULL || fstat(STDERR_FILENO, &st) != 0)
		return "";
	text_format(own, sizeof own, "%llu:%llu", (unsigned long long)st.st_dev, (unsigned long long)st.st_ino);
	return strcmp(own, journal) == 0 ? priorities[level] : "";
}

static size_t format_head(char *line, size_t size, enum log_level level, const char *event)
{
	static const char *const names[] = { "debug", "info", "warn", "error" };
	struct timespec now;
	struct tm tm;
	clock_gettime(CLOCK_REALTIME, &now);
	gmtime_r(&now.tv_sec, &tm);
	text_format(line, size, "%s", log_priority(level));
	size_t n = strlen(line);
	n += strftime(line + n, size - n, "%Y-%m-%dT%H:%M:%S", &tm);
	text_format(line + n, size - n, ".%03ldZ level=%s event=%s", now.tv_nsec / 1000000, names[level], event);
	return strlen(line);
}

// The length of the first key=value of a format.
static size_t measure_pair(const char *format)
{
	size_t n = 0;
	for (bool is_quoted = false; format[n] != '\0' && (is_quoted || format[n] != ' '); n++)
		is_quoted = is_quoted != (format[n] == '"');
	return n;
}

// Appends a formatted pair to the n bytes of the line, and returns the new length. It leaves room for the line feed.
static size_t append_pair(char *line, size_t n, char *pair, bool has_quotes, bool *is_whole)
{
	enum { FRAME_BYTES = 5 }; // a space, "=", two quotes and the line feed
	char value[LINE_BYTES];
	for (char *p = pair; *p != '\0'; p++)
		if (*p == '\n')
			*p = ' ';
	const size_t n_key = strcspn(pair, "=");
	if (pair[n_key] == '\0')
		return n;
	if (n + n_key + FRAME_BYTES >= LINE_BYTES) {
		*is_whole = false;
		return n;
	}
	const char *raw = pair + n_key + 1;
	raw += has_quotes && *raw == '"';
	size_t room = LINE_BYTES - FRAME_BYTES - n - n_key;
	unicode_escape(raw, value, sizeof value);
	const bool is_quoted = has_quotes || strpbrk(value, " =\"\\") != NULL;
	(void)text_format(line + n, LINE_BYTES - n, " %.*s=%s", (int)n_key, pair, is_quoted ? "\"" : "");
	n += strlen(line + n);
	const char *p = value;
	for (; *p != '\0' && (room > 4 || (*p & 0xc0) == 0x80); p++, room--) { // cuts between characters
		if (*p == '"' || *p == '\\') {
			line[n++] = '\\';
			room--;
		}
		line[n++] = *p;
	}
	if (*p != '\0')
		*is_whole = false;
	if (is_quoted)
		line[n++] = '"';
	return n;
}

// Only the format knows where a value ends. So it is printed up to the end of each pair in turn, and the new bytes are that pair.
static size_t append_pairs(char *line, size_t n, const char *format, va_list args)
	__attribute__((format(printf, 3, 0)));

static size_t append_pairs(char *line, size_t n, const char *format, va_list args)
{
	char head[LINE_BYTES];
	char raw[LINE_BYTES];
	size_t n_done = 0;
	bool is_whole = true;
	for (size_t end = 0; is_whole && format[end] != '\0';) {
		end += strspn(format + end, " ");
		end += measure_pair(format + end);
		if (!text_format(head, sizeof head, "%.*s", (int)end, format))
			break;
		va_list copy;
		va_copy(copy, args);
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wformat-nonliteral" // the compiler has checked the whole format
		is_whole = text_vformat(raw, sizeof raw, head, copy);
#pragma GCC diagnostic pop
		va_end(copy);
		char *pair = raw + n_done + strspn(raw + n_done, " ");
		const bool has_quotes = format[end - 1] == '"';
		n_done = strlen(raw);
		if (has_quotes && is_whole)
			raw[n_done - 1] = '\0';
		n = append_pair(line, n, pair, has_quotes, &is_whole);
	}
	if (is_whole)
		return n;
	memcpy(line + n, CUT_MARK, sizeof CUT_MARK);
	return n + strlen(CUT_MARK);
}

void log_event(enum log_level level, const char *event, const char *format, ...)
{
	if (!log_is_enabled(level))
		return;
	char line[LINE_BYTES + sizeof CUT_MARK];
	size_t n = format_head(line, sizeof line - 1, level, event);
	va_list args;
	va_start(args, format);
	n = append_pairs(line, n, format, args);
	va_end(args);
	line[n++] = '\n';
	if (write(STDERR_FILENO, line, n) < 0)
		return; // nobody reads stderr: there is nowhere to say so
}
