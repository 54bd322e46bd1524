#include "manager/clients/cli/addresses/drain_commands.h"

#include <inttypes.h>
#include <string.h>

#include "manager/clients/cli/addresses/node_call.h"
#include "manager/clients/cli/connections/connection_list.h"
#include "manager/clients/cli/shell/member_names.h"
#include "manager/clients/cli/shell/polling.h"

enum { FIRST_PAUSE_MS = 50, MUX_PAUSE_MS = 500, VMS_PAUSE_MS = 1000, DIP_PAUSE_MS = 2000 };
enum { LINE_BYTES = 2 * MEMBER_TEXT_BYTES + sizeof " of " };

static void print_change(const struct cli *cli, const char *noun, const char *what, json_t *result)
{
	const bool is_dip = json_given(result, "dip") != nullptr;
	const char *name = is_dip ? member_name_of_field(result, "dip") : json_get_text(result, noun);
	change_report_name_state(cli, what, result);
	if (!cli->options->is_json)
		printf("%s %s %s%s%s (version %" PRIu64 ")\n", noun, name, what,
		       json_given(result, "vip") != nullptr ? " of " : "", member_name_of_field(result, "vip"),
		       json_get_number(result, "version"));
	(void)fflush(stdout);
}

static void print_if_new(const struct cli *cli, const char *line, char shown[LINE_BYTES])
{
	if (cli->options->is_json || strcmp(line, shown) == 0)
		return;
	text_copy(shown, LINE_BYTES, line);
	puts(line);
	(void)fflush(stdout);
}

// Prints the result if the output is JSON and `is_shown` is set. Frees the result in any case.
static void print_final_json(const struct cli *cli, bool is_shown, json_t *result)
{
	if (cli->options->is_json && is_shown)
		cli_print_json(result);
	else
		json_decref(result);
}

static bool has_end(const json_t *report, const char *end)
{
	return strcmp(json_get_text(report, "end"), end) == 0;
}

// ---- muxes ----

struct mux_sample {
	bool answers;
	uint64_t packets;
	uint64_t at_ms;
	char shown[LINE_BYTES];
};

static void take_sample(const struct cli *cli, const json_t *progress, struct mux_sample *last, json_t *report)
{
	char line[LINE_BYTES];
	char rate[48] = "";
	const bool answers = json_given(progress, "packets") != nullptr;
	const uint64_t packets = json_get_number(progress, "packets");
	const uint64_t now_ms = clock_ms(CLOCK_MONOTONIC);
	json_object_set(report, "state", json_object_get(progress, "state"));
	json_object_set_new(report, "packets_per_s", json_null());
	if (answers && last->answers && packets >= last->packets && now_ms > last->at_ms) {
		const uint64_t per_s = (packets - last->packets) * 1000 / (now_ms - last->at_ms);
		json_object_set_new(report, "packets_per_s", json_integer((json_int_t)per_s));
		text_format(rate, sizeof rate, ", %" PRIu64 " packets a second", per_s);
	}
	if (has_end(progress, "drained"))
		json_object_set(report, "end", json_object_get(progress, "end"));
	last->answers = answers;
	last->packets = packets;
	last->at_ms = now_ms;
	text_format(line, sizeof line, "state: %s%s", json_get_text(progress, "state"), rate);
	print_if_new(cli, line, last->shown);
}

static enum status report_mux_timeout(const struct cli *cli, const json_t *report, bool answers)
{
	char what[LINE_BYTES] = "it does not answer, so its remaining traffic is unknown";
	const char *name = json_get_text(report, "mux");
	const char *state = json_get_text(report, "state");
	if (json_given(report, "packets_per_s") != nullptr)
		text_format(what, sizeof what, "%" PRIu64 " packets a second still arrive",
		            json_get_number(report, "packets_per_s"));
	else if (answers)
		text_copy(what, sizeof what, "its remaining traffic is not known yet");
	cli_complain("mux drain: %s is %s after %u s: %s; it keeps draining until `anantactl mux undrain %s`", name,
	             state[0] != '\0' ? state : "not known", cli->options->wait_ms / 1000, what, name);
	return STATUS_UNREACHABLE;
}

// Keeps asking a mux that does not answer, because only the mux knows whether packets still arrive.
static enum status wait_for_mux(struct cli *cli, const char *name, json_t *report)
{
	struct mux_sample last = {};
	struct polling polling = polling_begin(FIRST_PAUSE_MS, MUX_PAUSE_MS, cli->options->wait_ms);
	json_object_update_new(report, json_pack("{s:s, s:s, s:n}", "end", "timeout", "state", "", "packets_per_s"));
	do {
		json_auto_t *progress = node_poll(
			cli, "mux.progress", json_pack("{s:s, s:O}", "name", name, "version", json_object_get(report, "version")));
		if (json_get_flag(progress, "drained")) {
			take_sample(cli, progress, &last, report);
		} else if (progress != nullptr) {
			cli_complain("mux drain: %s is no longer drained", name);
			return STATUS_REFUSED;
		}
	} while (has_end(report, "timeout") && polling_pause(&polling));
	return has_end(report, "timeout") ? report_mux_timeout(cli, report, last.answers) : STATUS_DONE;
}

enum status drain_mux(struct cli *cli, const char *name)
{
	json_t *result = nullptr;
	enum status status = cli_perform(cli, "mux.drain", &result);
	if (result == nullptr)
		return status;
	print_change(cli, "mux", "draining", result);
	if (!cli->options->is_json)
		print_warnings(json_object_get(result, "warnings"));
	if (options_has(cli->options, "--wait"))
		status = wait_for_mux(cli, name, result);
	print_final_json(cli, status != STATUS_REFUSED, result);
	return status;
}

// ---- DIPs ----

// Formats the drained DIP as "10.1.1.11" or "10.1.1.11 of 203.0.113.10".
static const char *format_target(const json_t *drain, char buf[LINE_BYTES])
{
	text_format(buf, LINE_BYTES, "%s%s%s", member_name_of_field(drain, "dip"),
	            json_given(drain, "vip") != nullptr ? " of " : "", member_name_of_field(drain, "vip"));
	return buf;
}

static const char *format_left(const json_t *drain, const char *unknown, char buf[LINE_BYTES])
{
	text_format(buf, LINE_BYTES, "%" PRIu64, json_get_number(drain, "left"));
	return json_given(drain, "left") != nullptr ? buf : unknown;
}

// Closes the inbound connections of a drained DIP, and sets "closed" in `drain`.
static enum status close_remaining(struct cli *cli, json_t *drain)
{
	json_auto_t *result = nullptr;
	json_t *args = json_pack("{s:O, s:O*, s:s}", "dip", json_object_get(drain, "dip"), "vip", json_given(drain, "vip"),
	                         "direction", "inbound");
	const enum status status = cli_call(cli, "connection.close", args, &result);
	if (status != STATUS_DONE)
		return status;
	json_object_set(drain, "closed", json_object_get(result, "closed"));
	return connection_close_report(cli, result);
}

// Polls the progress of a DIP's or a host's drain until it ends or --wait is over, and sets "end" and "left" in
// `drain`. It succeeds only if no connection is left, or --close has closed them.
static enum status wait_for_connections(struct cli *cli, const char *operation, json_t *args, const char *target,
                                        json_t *drain)
{
	char text[LINE_BYTES];
	char line[LINE_BYTES];
	char shown[LINE_BYTES] = "";
	struct polling polling = polling_begin(FIRST_PAUSE_MS, DIP_PAUSE_MS, cli->options->wait_ms);
	do {
		json_auto_t *progress = node_poll(cli, operation, json_copy(args));
		if (progress != nullptr && !json_get_flag(progress, "drained")) {
			cli_complain("%s drain: %s is no longer drained", cli->command->noun, target);
			return STATUS_REFUSED;
		}
		const char *end = json_given(progress, "end") != nullptr ? json_get_text(progress, "end") : "timeout";
		json_object_update_new(drain, json_pack("{s:s, s:O?}", "end", end, "left", json_object_get(progress, "left")));
		text_format(line, sizeof line, "connections left: %s", format_left(drain, "-", text));
		print_if_new(cli, line, shown);
	} while (has_end(drain, "timeout") && polling_pause(&polling));
	if (options_has(cli->options, "--close"))
		return close_remaining(cli, drain);
	if (json_given(drain, "left") != nullptr && json_get_number(drain, "left") == 0 && !has_end(drain, "timeout"))
		return STATUS_DONE;
	text_format(line, sizeof line, "%u s", cli->options->wait_ms / 1000);
	cli_complain("%s drain: %s has %s connections left after %s, and keeps draining", cli->command->noun, target,
	             format_left(drain, "an unknown number of", text), has_end(drain, "timeout") ? line : "the drain time");
	return STATUS_UNREACHABLE;
}

// Agents count a DIP's connections of all VIPs together, so waiting makes sense only if no other VIP gives it new ones.
static enum status check_can_wait(struct cli *cli)
{
	struct api_call call;
	json_auto_t *progress = nullptr;
	json_t *args = json_copy(cli->args);
	node_keep_fields(args, "dip vip");
	const enum status status = cli_try(cli, "address.progress", args, &call, &progress);
	if (status != STATUS_DONE)
		return status;
	if (call.err.code != 0 && call.err.code != ERR_NOT_FOUND)
		return cli_report_argument(cli, &call.err);
	if (json_given(progress, "other_vip") != nullptr) {
		cli_complain("dip drain: --wait would wait for the connections of %s, too, which keeps giving %s new ones; "
		             "leave out --wait, or --vip",
		             member_name_of_field(progress, "other_vip"), member_name_of_field(progress, "dip"));
		return STATUS_REFUSED;
	}
	return STATUS_DONE;
}

static enum status wait_for_dip(struct cli *cli, json_t *drain)
{
	char target[LINE_BYTES];
	json_auto_t *args = json_copy(drain);
	node_keep_fields(args, "dip vip version");
	return wait_for_connections(cli, "address.progress", args, format_target(drain, target), drain);
}

enum status drain_dip(struct cli *cli, const char *operand)
{
	const bool waits = options_has(cli->options, "--wait");
	json_t *result = nullptr;
	if (!waits && options_has(cli->options, "--close")) {
		cli_complain("dip drain: --close needs --wait, which says how long the connections may go on");
		return STATUS_USAGE;
	}
	enum status status = waits && options_has(cli->options, "--vip") ? check_can_wait(cli) : STATUS_DONE;
	if (status != STATUS_DONE)
		return status;
	status = cli_perform(cli, "address.drain", &result);
	if (result == nullptr)
		return status;
	print_change(cli, "dip", "drained", result);
	if (!cli->options->is_json)
		print_warnings(json_object_get(result, "warnings"));
	if (waits)
		status = wait_for_dip(cli, result);
	print_final_json(cli, status != STATUS_REFUSED, result);
	return status;
}

enum status undrain_dip(struct cli *cli, const char *operand)
{
	json_t *result = nullptr;
	const enum status status = cli_perform(cli, "address.undrain", &result);
	if (result == nullptr)
		return status;
	print_change(cli, "dip", "undrained", result);
	return change_report_end(cli, result);
}

// ---- hosts ----

static enum status wait_for_host(struct cli *cli, const char *host, json_t *report)
{
	if (json_array_size(json_object_get(report, "serving")) > 0) {
		cli_complain(
			"host drain: cannot wait while its backends get new connections; add backends elsewhere. %s stays drained",
			host);
		return STATUS_REFUSED;
	}
	json_auto_t *args = json_pack("{s:s, s:O}", "name", host, "version", json_object_get(report, "version"));
	const enum status status = wait_for_connections(cli, "host.progress", args, host, report);
	if (status == STATUS_DONE && !cli->options->is_json)
		puts("no connection is left");
	return status;
}

enum status drain_host(struct cli *cli, const char *host)
{
	json_t *result = nullptr;
	enum status status = cli_perform(cli, "host.drain", &result);
	if (result == nullptr)
		return status;
	print_change(cli, "host", "drained", result);
	node_print_warnings(result);
	if (options_has(cli->options, "--wait"))
		status = wait_for_host(cli, host, result);
	node_keep_fields(result, "host result unchanged version serving end");
	print_final_json(cli, true, result);
	return status;
}

static void print_names(const struct cli *cli, const char *title, const json_t *names)
{
	if (cli->options->is_json)
		return;
	printf("%s:%s", title, json_array_size(names) == 0 ? " none" : "");
	for (size_t i = 0; i < json_array_size(names); i++)
		printf(" %s", json_string_value(json_array_get(names, i)));
	putchar('\n');
	(void)fflush(stdout);
}

static enum status wait_for_vms(struct cli *cli, const char *host, json_t *left)
{
	struct polling polling = polling_begin(FIRST_PAUSE_MS, VMS_PAUSE_MS, cli->options->wait_ms);
	while (json_array_size(json_object_get(left, "vms")) > 0) {
		if (!polling_pause(&polling)) {
			cli_complain("host evacuate: timed out, and %s still has VMs", host);
			return STATUS_UNREACHABLE;
		}
		json_t *next = node_poll(cli, "host.progress", json_pack("{s:s}", "name", host));
		if (next == nullptr)
			continue;
		json_object_update_missing_new(next, json_pack("{s:[], s:[]}", "vms", "forwards_for")); // it was removed
		if (!json_equal(json_object_get(left, "vms"), json_object_get(next, "vms")))
			print_names(cli, "VMs left", json_object_get(next, "vms"));
		json_object_update_existing_new(left, next);
	}
	return STATUS_DONE;
}

enum status evacuate_host(struct cli *cli, const char *host)
{
	json_t *left = nullptr;
	json_object_set_new(cli->args, "evacuate", json_true());
	enum status status = cli_perform(cli, "host.drain", &left);
	if (left == nullptr)
		return status;
	node_print_warnings(left);
	change_report_name_state(cli, "evacuated", left);
	node_keep_fields(left, "host unchanged vms forwards_for");
	print_names(cli, "VMs left", json_object_get(left, "vms"));
	if (options_has(cli->options, "--wait"))
		status = wait_for_vms(cli, host, left);
	if (json_array_size(json_object_get(left, "forwards_for")) > 0)
		print_names(cli, "keep it running until their DIPs are routed elsewhere; it forwards for",
		            json_object_get(left, "forwards_for"));
	print_final_json(cli, true, left);
	return status;
}
