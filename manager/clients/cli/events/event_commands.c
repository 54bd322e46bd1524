// anantactl events: what happened to the cluster, and what happens.
#include "common/io/os/clock.h"
#include "common/io/os/utc.h"
#include "common/tls/credentials.h"
#include "manager/clients/cli/shell/call.h"
#include "manager/clients/cli/shell/member_names.h"

enum { POLL_MS = 500 };

#define LINE "%-24s  %-20s  %-20s  %s\n"

static void print_lines(const struct cli *cli, const json_t *page)
{
	const json_t *events = json_object_get(page, "items");
	const bool is_tenant = credentials_certificate(cli->credentials)->identity.role == IDENTITY_TENANT;
	if (json_get_number(page, "lost") > 0 && !is_tenant) // they may all be those of others
		cli_complain("events: %llu of them were discarded before they could be shown",
		             (unsigned long long)json_get_number(page, "lost"));
	for (size_t i = 0; i < json_array_size(events); i++) {
		json_t *e = json_array_get(events, i);
		if (cli->options->is_json) {
			cli_print_json_line(json_incref(e));
		} else {
			printf(LINE, json_get_text(e, "time"), json_get_text(e, "what"), member_names_in_field(e, "object"),
			       member_names_in_field(e, "cause"));
		}
	}
}

// Runs until a signal ends the program, or nobody reads its output. It outlasts a change of leader.
static void follow(struct cli *cli, json_t *args, const json_t *first_page)
{
	struct api_call call = { 0 };
	json_object_del(args, "tail");
	json_object_set(args, "after", json_object_get(first_page, "last_seq"));
	while (fflush(stdout) == 0) {
		const bool was_denied = call.err.code == ERR_DENIED;
		json_t *page;
		clock_sleep(POLL_MS);
		if (cli_try(cli, "events.list", json_copy(args), &call, &page) != STATUS_DONE || page == NULL) {
			if (call.err.code == ERR_DENIED && !was_denied)
				cli_complain("events: %s", call.err.text);
			continue;
		}
		print_lines(cli, page);
		json_object_set(args, "after", json_object_get(page, "last_seq"));
		json_decref(page);
	}
}

// A time like "15m" becomes a fixed one, which also holds for the later requests of --follow.
static enum status fix_span(const struct options *o, json_t *args)
{
	char time[UTC_TEXT_BYTES];
	struct error err = { 0 };
	uint64_t since_ms;
	if (!options_has(o, "--since"))
		return STATUS_DONE;
	if (utc_parse_past(options_get(o, "--since"), clock_ms(CLOCK_REALTIME), &since_ms, &err) != 0) {
		cli_complain("--since: %s", err.text);
		return STATUS_USAGE;
	}
	json_object_set_new(args, "since", json_from_time(since_ms));
	if (!o->is_json)
		cli_complain("since %s", utc_format(since_ms, time));
	return STATUS_DONE;
}

// Fetches all pages, and joins them into one.
static enum status fetch_events(struct cli *cli, const json_t *args, json_t **page)
{
	enum status status = cli_call(cli, "events.list", json_deep_copy(args), page);
	const json_t *warnings = json_object_get(*page, "warnings");
	for (size_t i = 0; i < json_array_size(warnings); i++)
		cli_complain("warning: %s", json_string_value(json_array_get(warnings, i)));
	while (status == STATUS_DONE && json_given(*page, "next") != NULL) {
		json_auto_t *more = NULL;
		json_t *next_args = json_deep_copy(args);
		json_object_set(next_args, "cursor", json_object_get(*page, "next"));
		status = cli_call(cli, "events.list", next_args, &more);
		json_array_extend(json_object_get(*page, "items"), json_object_get(more, "items"));
		json_object_set(*page, "next", json_object_get(more, "next"));
		json_object_set(*page, "last_seq", json_object_get(more, "last_seq"));
	}
	return status;
}

static enum status show_events(struct cli *cli, const char *operand)
{
	const bool has_to_follow = options_has(cli->options, "--follow");
	json_t *args = cli->args;
	json_t *page = NULL;
	enum status status = fix_span(cli->options, args);
	if (status == STATUS_DONE)
		status = fetch_events(cli, args, &page);
	if (status == STATUS_DONE && !cli_warn_of_uncertain_time(page))
		(void)cli_warn_of_uncertain_time(json_object_get(page, "items"));
	if (status == STATUS_DONE && cli->options->is_json && !has_to_follow) {
		cli_print_json(json_incref(json_object_get(page, "items")));
	} else if (status == STATUS_DONE) {
		if (!cli->options->is_json)
			printf(LINE, "TIME", "WHAT", "OBJECT", "CAUSE");
		print_lines(cli, page);
		if (has_to_follow)
			follow(cli, args, page);
	}
	// Without a period, the caller has asked only for the events that are kept.
	const bool has_gaps = json_given(page, "warnings") != nullptr && options_has(cli->options, "--since");
	json_decref(page);
	return status == STATUS_DONE && has_gaps ? STATUS_UNREACHABLE : status;
}

// clang-format off
const struct command event_commands[] = {
	{ "events", NULL, READS, TOPIC_OBSERVE, "list the site's events, oldest first", "events --since 1h --tail 20",
	  .operation = "events.list", .run = show_events,
	  OPTIONS(OPTION("--vip", "ADDRESS", VALUE_VIP, "only events that name this VIP in their object or cause",
	                 .completion = OFFER_VIP),
	          FLAG("--follow", "also print new events, within half a second and across changes of leader. Short: -f",
	               .letter = 'f'),
	          OPTION("--object", "TEXT", VALUE_PLACE,
	                 "only events whose object is this VM or has these words, such as mux1 or \"203.0.113.10 tcp 80\""),
	          OPTION("--since", "TIME", VALUE_TEXT, "start at this time, such as 15m or 2026-12-20T10:00Z"),
	          OPTION("--tail", "N", VALUE_NUMBER, "only the last N events")) },
	{ 0 },
};
// clang-format on
