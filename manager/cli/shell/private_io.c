#include "manager/cli/shell/private_io.h"

#include <ctype.h>
#include <unistd.h>

#include "common/base/check.h"
#include "common/base/memory.h"
#include "manager/api/base/private_addresses.h"

struct filter {
	FILE **stream; // &stdout or &stderr
	FILE *original; // NULL: the stream is not replaced
	char held[IP_PREFIX_TEXT_BYTES]; // the end of the last write, which may be the beginning of an address
};

static struct {
	const void *cli;
	struct client *const *client;
	bool is_stdout_raw;
	bool is_paused;
	struct filter out;
	struct filter err;
} running;

static struct client *running_client(void)
{
	return running.cli != NULL && !running.is_paused ? *running.client : NULL;
}

char *private_io_show_text(const char *text)
{
	return private_show_text(running_client(), text);
}

json_t *private_io_show_json(json_t *value)
{
	return private_show_json(running_client(), value);
}

static bool write_shown(const struct filter *f, const char *text)
{
	char *shown = private_io_show_text(text);
	const bool is_written = fputs(shown != NULL ? shown : text, f->original) >= 0 && fflush(f->original) == 0;
	memory_free(shown);
	return is_written;
}

// The length of the text without an end that the next write may continue as an address.
static size_t count_complete(const char *text, size_t n)
{
	size_t i = n;
	while (i > 0 && n - i < IP_PREFIX_TEXT_BYTES - 1 && strchr("0123456789abcdef.:/", text[i - 1]) != NULL)
		i--;
	while (i < n && !isxdigit((unsigned char)text[i]))
		i++;
	return i;
}

static ssize_t on_write(void *cookie, const char *bytes, size_t n)
{
	struct filter *f = cookie;
	const size_t n_held = strlen(f->held);
	char *text = memory_array(n_held + n + 1, 1);
	CHECK(text != NULL);
	memcpy(text, f->held, n_held);
	memcpy(text + n_held, bytes, n);
	char *end = text + count_complete(text, n_held + n);
	(void)text_copy(f->held, sizeof f->held, end);
	*end = '\0';
	const bool is_written = write_shown(f, text);
	memory_free(text);
	return is_written ? (ssize_t)n : 0;
}

static void filter_install(struct filter *f, FILE **stream, int buffering)
{
	if (f->original != NULL)
		return;
	FILE *filtered = fopencookie(f, "w", (cookie_io_functions_t){ .write = on_write });
	CHECK(filtered != NULL && setvbuf(filtered, NULL, buffering, 0) == 0);
	*f = (struct filter){ .stream = stream, .original = *stream };
	(void)fflush(*stream);
	*stream = filtered;
}

// The original stream remembers a failed write, for terminal_finish.
static void filter_remove(struct filter *f)
{
	if (f->original == NULL)
		return;
	(void)fclose(*f->stream);
	(void)write_shown(f, f->held);
	*f->stream = f->original;
	f->original = NULL;
}

void private_io_on_networks(const void *cli)
{
	if (cli != running.cli)
		return;
	filter_install(&running.err, &stderr, _IONBF);
	if (!running.is_stdout_raw)
		filter_install(&running.out, &stdout, isatty(STDOUT_FILENO) ? _IOLBF : _IOFBF);
}

FILE *private_io_raw_stdout(void)
{
	running.is_stdout_raw = true;
	filter_remove(&running.out);
	return stdout;
}

void private_io_print_verbatim(void (*print)(const json_t *value), const json_t *value)
{
	const bool was_paused = running.is_paused;
	(void)fflush(stdout);
	running.is_paused = true;
	print(value);
	(void)fflush(stdout);
	running.is_paused = was_paused;
}

void private_io_begin(const void *cli, struct client *const *client, bool is_json)
{
	running.cli = cli;
	running.client = client;
	running.is_stdout_raw = is_json;
}

void private_io_end(void)
{
	filter_remove(&running.out);
	filter_remove(&running.err);
	running.cli = NULL;
}
