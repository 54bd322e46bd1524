#include "manager/clients/cli/site/server_upkeep.h"

#include <inttypes.h>
#include <string.h>

#include "manager/clients/cli/shell/binding.h"
#include "manager/clients/cli/shell/change_report.h"
#include "manager/clients/cli/shell/consent.h"
#include "manager/clients/cli/shell/member_names.h"
#include "manager/clients/cli/shell/polling.h"
#include "manager/clients/cli/shell/table.h"

enum { VIPS_SHOWN = 4, FIRST_PAUSE_MS = 50, LONGEST_PAUSE_MS = 1000, WAIT_DEFAULT_MS = 300000, LINE_BYTES = 96 };

// ---- the list ----

static json_t *name_held_vips(const json_t *server)
{
	const json_t *held = json_object_get(server, "holds");
	json_t *names = json_array();
	for (size_t i = 0; i < json_array_size(held) && i < VIPS_SHOWN; i++) {
		const json_t *vip = json_array_get(held, i);
		const bool has_name = json_given(vip, "name") != nullptr;
		json_array_append_new(names,
		                      json_string(has_name ? json_get_text(vip, "name") : member_name_of_field(vip, "vip")));
	}
	const uint64_t n_held = json_get_number(server, "n_held");
	if (n_held > json_array_size(names))
		json_array_append_new(names, json_sprintf("+%" PRIu64, n_held - json_array_size(names)));
	return names;
}

void server_print_list(const json_t *servers)
{
	json_t *rows = json_deep_copy(servers);
	bool is_cut_off = false;
	for (size_t i = 0; i < json_array_size(rows); i++)
		is_cut_off |= json_get_flag(json_array_get(rows, i), "cut_off");
	for (size_t i = 0; i < json_array_size(rows); i++) {
		json_t *row = json_array_get(rows, i);
		json_object_set_new(row, "holds", name_held_vips(row));
		if (strcmp(json_get_text(row, "drain"), "draining") == 0)
			json_object_set(row, "drained", json_object_get(row, "drain"));
		if (is_cut_off)
			json_object_set_new(row, "state", json_string(json_get_flag(row, "cut_off") ? "cut-off" : "unknown"));
	}
	table_print_rows("NAME ADDRESS ROLES STATE ?SILENT MANAGER DRAINED HOLDS", rows);
}

// ---- the drain ----

// Shows the plan's warnings, and asks if a VIP depends on the server.
static enum status confirm_drain(struct cli *cli, const char *name)
{
	json_auto_t *plan = nullptr;
	enum status status = cli_call(cli, "server.drain", json_pack("{s:s, s:b}", "name", name, "dry_run", true), &plan);
	if (status != STATUS_DONE)
		return status;
	const bool has_risk = json_array_size(json_object_get(plan, "risks")) > 0;
	const bool is_confirmed = options_has(cli->options, "--yes");
	print_warnings(json_object_get(plan, "warnings"));
	json_object_set_new(cli->args, "force", json_boolean(has_risk || is_confirmed));
	if (!has_risk || is_confirmed)
		return STATUS_DONE;
	if (consent_can_ask())
		return consent_ask(cli->options, "server drain", true);
	cli_complain("server drain: a VIP depends on %s, so nothing was changed. Let another server take over first, or "
	             "confirm with --yes",
	             name);
	return STATUS_REFUSED;
}

// Writes the first thing that the drain still waits for. Returns false if the drain has ended.
static bool describe_wait(const json_t *progress, char line[LINE_BYTES])
{
	const char *role = json_string_value(json_array_get(json_object_get(progress, "waits_for"), 0));
	const json_t *host = json_object_get(progress, "host");
	if (progress == nullptr)
		text_copy(line, LINE_BYTES, "the managers do not answer");
	else if (role == nullptr)
		return false;
	else if (strcmp(role, "manager") == 0)
		text_copy(line, LINE_BYTES, "its manager is handing over");
	else if (strcmp(role, "mux") == 0)
		text_format(line, LINE_BYTES, "its mux is %s", json_get_text(json_object_get(progress, "mux"), "state"));
	else if (json_given(host, "left") == nullptr)
		text_copy(line, LINE_BYTES, "its agent does not answer");
	else
		text_format(line, LINE_BYTES, "connections left: %" PRIu64, json_get_number(host, "left"));
	return true;
}

// Asks for the progress of the drain. Sets "left" and "serving" in the report, and "end" once the drain has ended.
static enum status poll_drain(struct cli *cli, const char *name, json_t *report, char line[LINE_BYTES])
{
	struct api_call call;
	json_auto_t *progress = nullptr;
	json_t *args = json_pack("{s:s, s:O}", "name", name, "version", json_object_get(report, "version"));
	const enum status status = cli_try(cli, "server.progress", args, &call, &progress);
	if (status != STATUS_DONE)
		return status;
	const json_t *host = json_object_get(progress, "host");
	json_t *serving = json_object_get(host, "serving");
	json_object_set_new(report, "left", json_pack("O?", json_object_get(host, "left")));
	json_object_set_new(report, "serving", serving != nullptr ? json_incref(serving) : json_array());
	if (call.err.code == ERR_NOT_FOUND || json_is_false(json_object_get(progress, "drained"))) {
		cli_complain("server drain: %s is no longer drained", name);
		return STATUS_REFUSED;
	}
	if (!describe_wait(progress, line))
		json_object_set_new(report, "end", json_string("ready"));
	return STATUS_DONE;
}

static enum status wait_for_server(struct cli *cli, const char *name, json_t *report)
{
	char line[LINE_BYTES] = "";
	char shown[LINE_BYTES] = "";
	const uint32_t limit_ms = cli->options->wait_ms != 0 ? cli->options->wait_ms : WAIT_DEFAULT_MS;
	struct polling polling = polling_begin(FIRST_PAUSE_MS, LONGEST_PAUSE_MS, limit_ms);
	do {
		const enum status status = poll_drain(cli, name, report, line);
		if (status != STATUS_DONE || json_given(report, "end") != nullptr)
			return status;
		if (!cli->options->is_json && strcmp(line, shown) != 0)
			puts(line);
		(void)fflush(stdout);
		memcpy(shown, line, sizeof shown);
	} while (polling_pause(&polling));
	json_object_set_new(report, "end", json_string("timeout"));
	cli_complain("server drain: %s is not ready after %u s (%s), and stays drained", name, limit_ms / 1000, line);
	return STATUS_UNREACHABLE;
}

// Prints the end of a drain. After a forced drain, the last backend of an endpoint still gets new connections.
static void print_ready(const char *name, const json_t *report)
{
	if (json_array_size(json_object_get(report, "serving")) > 0)
		printf("%s is ready for a reboot, but a VIP still depends on it, and that VIP's clients will fail\n", name);
	else
		printf("%s is ready for a reboot\n", name);
}

enum status server_drain(struct cli *cli, const char *name)
{
	json_auto_t *result = nullptr;
	const bool waits = options_has(cli->options, "--wait");
	enum status status = cli->is_plan ? STATUS_DONE : confirm_drain(cli, name);
	if (status == STATUS_DONE)
		status = cli_perform(cli, "server.drain", &result);
	if (result == nullptr)
		return status;
	change_report_name_state(cli, "drained", result);
	if (!cli->options->is_json)
		printf("server %s drained (version %" PRIu64 ")\n", name, json_get_number(result, "version"));
	if (waits)
		status = wait_for_server(cli, name, result);
	if (cli->options->is_json)
		cli_print_json(json_incref(result));
	else if (waits && status == STATUS_DONE)
		print_ready(name, result);
	return status;
}
