// anantactl status: shows whether the cluster does its job, and lists its faults.
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/io/os/clock.h"
#include "common/io/os/scoped.h"
#include "manager/clients/cli/shell/call.h"
#include "manager/clients/cli/status/status_view.h"

#define REFRESH_MS 2000

static volatile sig_atomic_t is_interrupted;

static void on_interrupt(int signal_number)
{
	is_interrupted = 1;
}

// Prints over the previous text, so that nothing flickers. The ECMA-48 codes move to the terminal's first line, erase
// the rest of each line, and erase everything below the text.
static void print_in_place(const char *text)
{
	fputs("\033[H", stdout);
	for (const char *end; (end = strchr(text, '\n')) != nullptr; text = end + 1)
		printf("%.*s\033[K\n", (int)(end - text), text);
	fputs("\033[J", stdout);
}

static void print_text(const json_t *result, bool is_in_place)
{
	SCOPED_PTR(free) char *text = nullptr;
	size_t n;
	FILE *page = is_in_place ? open_memstream(&text, &n) : nullptr;
	status_view_print(result, status_view_has_colours(), page != nullptr ? page : stdout);
	if (page == nullptr || fclose(page) != 0)
		return;
	print_in_place(text);
}

static void print_json(json_t *document, bool is_line)
{
	if (is_line)
		cli_print_json_line(json_incref(document));
	else
		cli_print_json(json_incref(document));
}

static enum status show_once(struct cli *cli, bool is_watched, bool is_first)
{
	json_auto_t *result = nullptr;
	const bool is_in_place = is_watched && isatty(STDOUT_FILENO);
	const enum status status = cli_call(cli, "status.show", json_copy(cli->args), &result);
	if (status != STATUS_DONE)
		return status;
	if (is_in_place && is_first && !cli->options->is_json)
		fputs("\033[2J", stdout);
	if (!is_in_place && !is_first && !cli->options->is_json)
		putchar('\n');
	if (cli->options->is_json)
		print_json(result, is_watched);
	else
		print_text(result, is_in_place);
	if (json_is_null(json_object_get(result, "vips")))
		return STATUS_UNREACHABLE;
	return json_get_flag(result, "well") ? STATUS_DONE : STATUS_WRONG;
}

// Refreshes the status until a signal comes or nobody reads the output any more. Returns the exit code of the last
// refresh. A second Ctrl-C ends the program without waiting for an answer.
static enum status watch_status(struct cli *cli)
{
	const struct sigaction action = { .sa_handler = on_interrupt, .sa_flags = (int)SA_RESETHAND };
	enum status status = STATUS_DONE;
	sigaction(SIGINT, &action, nullptr);
	for (bool is_first = true; !is_interrupted; is_first = false) {
		status = show_once(cli, true, is_first);
		if (status == STATUS_USAGE || fflush(stdout) != 0)
			return status;
		if (!is_interrupted)
			clock_sleep(REFRESH_MS);
	}
	return status;
}

static enum status show_status(struct cli *cli, const char *operand)
{
	return options_has(cli->options, "--watch") ? watch_status(cli) : show_once(cli, false, true);
}

// clang-format off
const struct command status_commands[] = {
	{ "status", nullptr, READS, TOPIC_OBSERVE, "show the site's health and its faults; exit code 5 if there are any",
	  "status", .operation = "status.show", .run = show_status, .reads_copy = true, .reports_outage = true,
	  OPTIONS(FLAG("--watch", "refresh every 2 s. Ctrl-C exits with the last result's code")) },
	{ 0 },
};
// clang-format on
