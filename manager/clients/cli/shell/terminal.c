#include "manager/clients/cli/shell/terminal.h"

#include <errno.h>
#include <poll.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "common/base/text.h"

size_t terminal_width(void)
{
	struct winsize size;
	uint64_t n;
	const char *columns = getenv("COLUMNS");
	if (columns != nullptr && text_parse_u64(columns, 20, 10000, &n))
		return n;
	return ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_col >= 20 ? size.ws_col : SIZE_MAX;
}

static size_t word_length(const char *text)
{
	size_t n = 0;
	for (int depth = 0; text[n] != '\0' && (text[n] != ' ' || depth > 0); n++)
		depth += (text[n] == '[') - (text[n] == ']');
	return n;
}

void terminal_print_wrapped(const char *text, size_t column, size_t indent)
{
	const size_t width = terminal_width();
	for (const char *word = text; *word != '\0'; word += strspn(word, " ")) {
		const size_t n = word_length(word);
		if (word != text && column + 1 + n > width) {
			printf("\n%*s", (int)indent, "");
			column = indent;
		} else if (word != text) {
			putchar(' ');
			column++;
		}
		fwrite(word, 1, n, stdout);
		column += n;
		word += n;
	}
	putchar('\n');
}

bool terminal_finish(void)
{
	struct pollfd out = { .fd = STDOUT_FILENO };
	const int reason = fflush(stdout) != 0 ? errno : 0; // 0: an earlier write may have failed
	if (!ferror(stdout) || reason == EPIPE || (poll(&out, 1, 0) == 1 && (out.revents & (POLLERR | POLLHUP)) != 0))
		return true;
	fprintf(stderr, "anantactl: the output cannot be written%s%s\n", reason != 0 ? ": " : "",
	        reason != 0 ? strerror(reason) : "");
	return false;
}
