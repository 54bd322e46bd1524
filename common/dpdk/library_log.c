#include "common/dpdk/library_log.h"

#include <rte_lcore.h>
#include <rte_log.h>
#include <stdatomic.h>
#include <stdio.h>

#include "common/base/text.h"
#include "common/io/os/log.h"

static struct {
	atomic_uint n_lines; // since the last flush; whoever counts the first one writes `text`
	atomic_bool has_text;
	char text[256];
} of_workers;

static ssize_t on_line(void *cookie, const char *text, size_t n)
{
	int length = (int)n;
	while (length > 0 && (text[length - 1] == '\n' || text[length - 1] == ' '))
		length--;
	if (length == 0)
		return (ssize_t)n;
	if (rte_lcore_id() == LCORE_ID_ANY || rte_lcore_id() == rte_get_main_lcore()) {
		log_warn("dpdk", "text=\"%.*s\"", length, text);
	} else if (atomic_fetch_add(&of_workers.n_lines, 1) == 0) {
		text_format(of_workers.text, sizeof of_workers.text, "%.*s", length, text);
		atomic_store(&of_workers.has_text, true);
	}
	return (ssize_t)n;
}

void library_log_redirect(void)
{
	FILE *stream = fopencookie(nullptr, "w", (cookie_io_functions_t){ .write = on_line });
	if (stream == nullptr)
		return;
	setvbuf(stream, nullptr, _IOLBF, BUFSIZ);
	rte_openlog_stream(stream);
}

void library_log_flush(void)
{
	char text[sizeof of_workers.text];
	if (!atomic_exchange(&of_workers.has_text, false))
		return;
	text_copy(text, sizeof text, of_workers.text);
	log_warn("dpdk", "text=\"%s\" suppressed=%u", text, atomic_exchange(&of_workers.n_lines, 0) - 1);
}
