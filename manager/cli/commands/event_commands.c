// anantactl events: what happened to the cluster, and what happens.
#include "common/io/clock.h"
#include "common/io/utc.h"
#include "common/tls/credentials.h"
#include "manager/cli/shell/call.h"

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
			printf(LINE, json_get_text(e, "time"), json_get_text(e, "what"), json_get_text(e, "object"),
			       json_get_text(e, "cause"));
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
		if (cli_try(cli, "events.list", json_incref(args), &call, &page) != STATUS_DONE || page == NULL) {
			if (call.err.code == ERR_DENIED && !was_denied)
				cli_complain("events: %s", call.err.text);
			continue;
		}
		print_lines(cli, page);
		json_object_set(args, "after", json_object_get(page, "last_seq"));
		json_decref(page);
	}
}

static int read_span(const struct options *o, json_t *args, struct error *err)
{
	char time[UTC_TEXT_BYTES];
	uint64_t n_last = EVENTS_KEPT;
	uint64_t since_ms;
	if (options_get_number(o, OPTION_TAIL, 0, UINT64_MAX - 1, &n_last, err) != 0)
		return ERR_INVALID;
	if (n_last < EVENTS_KEPT)
		json_object_set_new(args, "tail", json_integer((json_int_t)n_last));
	if (!options_has(o, OPTION_SINCE))
		return 0;
	if (utc_parse_past(options_get(o, OPTION_SINCE), clock_ms(CLOCK_REALTIME), &since_ms, err) != 0)
		return error_prefix(err, "--since: ");
	json_object_set_new(args, "since", json_from_time(since_ms));
	if (!o->is_json)
		cli_complain("since %s", utc_format(since_ms, time));
	return 0;
}

static enum status read_arguments(const struct options *o, json_t *args)
{
	struct ip_addr vip;
	struct error err = { 0 };
	json_object_set_new(args, "object", cli_word(options_get(o, OPTION_OBJECT)));
	if (read_span(o, args, &err) != 0) {
		cli_complain("%s", err.text);
		return STATUS_USAGE;
	}
	if (!options_has(o, OPTION_VIP))
		return STATUS_DONE;
	const enum status status = cli_parse_addr("--vip", options_get(o, OPTION_VIP), &vip);
	if (status == STATUS_DONE)
		json_object_set_new(args, "vip", json_from_addr(&vip));
	return status;
}

static enum status show_events(struct cli *cli, const char *operand)
{
	const bool has_to_follow = options_has(cli->options, OPTION_FOLLOW);
	json_t *args = json_object();
	json_t *page = NULL;
	enum status status = read_arguments(cli->options, args);
	if (status == STATUS_DONE)
		status = cli_call(cli, "events.list", json_incref(args), &page);
	if (status == STATUS_DONE && cli->options->is_json && !has_to_follow) {
		cli_print_json(json_incref(json_object_get(page, "items")));
	} else if (status == STATUS_DONE) {
		if (!cli->options->is_json)
			printf(LINE, "TIME", "WHAT", "OBJECT", "CAUSE");
		print_lines(cli, page);
		if (has_to_follow)
			follow(cli, args, page);
	}
	json_decref(page);
	json_decref(args);
	return status;
}

const struct command event_commands[] = {
	{ "events", NULL, NULL, 0, OPTION_FOLLOW | OPTION_VIP | OPTION_OBJECT | OPTION_SINCE | OPTION_TAIL,
	  "list the cluster's events, oldest first", "events --since 1h --tail 20", show_events },
	{ 0 },
};
