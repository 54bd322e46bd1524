#include "common/io/log.h"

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

static enum log_level min_level = LOG_INFO;

void log_set_level(enum log_level level)
{
	min_level = level;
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
	text_format(line + n, size - n, ".%03ldZ level=%s event=%s ", now.tv_nsec / 1000000, names[level], event);
	return strlen(line);
}

void log_event(enum log_level level, const char *event, const char *format, ...)
{
	if (level < min_level)
		return;
	char line[LINE_BYTES];
	char raw[LINE_BYTES];
	size_t n = format_head(line, sizeof line - 1, level, event);
	va_list args;
	va_start(args, format);
	text_vformat(raw, sizeof raw, format, args);
	va_end(args);
	for (char *p = raw; *p != '\0'; p++)
		if (*p == '\n')
			*p = ' ';
	n += strlen(unicode_escape(raw, line + n, sizeof line - 1 - n));
	line[n++] = '\n';
	if (write(STDERR_FILENO, line, n) < 0)
		return; // nobody reads stderr: there is nowhere to say so
}
