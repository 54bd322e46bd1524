#include "manager/clients/cli/shell/change_report.h"

#include <inttypes.h>
#include <stdcountof.h>

#include "common/base/scope.h"
#include "common/tls/credentials.h"
#include "manager/clients/api/base/warnings.h"
#include "manager/clients/api/table/operations.h"
#include "manager/clients/cli/shell/ack_wait.h"
#include "manager/clients/cli/shell/member_names.h"
#include "manager/clients/cli/shell/plan_print.h"

enum { WARNINGS_SHOWN = 20 };

void print_warnings(const json_t *warnings)
{
	const size_t n = json_array_size(warnings);
	for (size_t i = 0; i < n && i < WARNINGS_SHOWN; i++)
		fprintf(stderr, "warning: %s\n", member_names_in(json_string_value(json_array_get(warnings, i))));
	if (n > WARNINGS_SHOWN)
		fprintf(stderr, "warning: %zu more; the plan, or `-o json`, has them all\n", n - WARNINGS_SHOWN);
}

void print_schema_raised(uint32_t schema)
{
	if (schema != 0)
		fprintf(stderr, "the site is now at schema %u, and no longer accepts programs that do not know it\n", schema);
}

void print_schema_plan(const json_t *plan)
{
	if (json_given(plan, "schema") != nullptr)
		cli_complain("warning: %s", json_get_text(json_object_get(plan, "schema"), "text"));
}

void change_report_notes(const struct cli *cli, json_t *result)
{
	print_schema_raised((uint32_t)json_get_number(json_object_get(result, "schema"), "to"));
	json_object_del(result, "schema");
	if (!cli->options->is_json)
		print_warnings(json_object_get(result, "warnings"));
}

enum status change_report_end(struct cli *cli, json_t *result)
{
	change_report_notes(cli, result);
	const enum status status =
		ack_wait(cli, json_get_number(result, "version"), cli->options->is_json ? result : nullptr);
	if (cli->options->is_json)
		cli_print_json(result);
	else
		json_decref(result);
	return status;
}

enum status change_report(struct cli *cli, const char *noun, json_t *result)
{
	const bool is_address = strcmp(noun, "vip") == 0 || strcmp(noun, "dip") == 0;
	const char *name = is_address ? member_name_of_field(result, noun) : json_get_text(result, noun);
	if (!cli->options->is_json)
		printf("%s%s%s %s (version %" PRIu64 ")\n", noun, name[0] != '\0' ? " " : "", name,
		       json_get_text(result, "result"), json_get_number(result, "version"));
	return change_report_end(cli, result);
}

void change_report_unchanged(const struct cli *cli, json_t *result)
{
	if (cli->options->is_json)
		json_object_set_new(result, "unchanged", json_true());
	else
		fputs("unchanged: this was already so\n", stderr);
}

void change_report_name_state(const struct cli *cli, const char *state, json_t *result)
{
	if (strcmp(json_get_text(result, "result"), "unchanged") == 0)
		change_report_unchanged(cli, result);
	json_object_set_new(result, "result", json_string(state));
}

enum status report_change(struct cli *cli, const char *noun, const char *name, const char *what, uint64_t version,
                          json_t *warnings)
{
	return change_report(cli, noun,
	                     json_pack("{s:s, s:s, s:I, s:o*}", noun, name, "result", what, "version", (json_int_t)version,
	                               "warnings", warnings));
}

void print_plan_warnings(const json_t *plan, const json_t *result)
{
	static const char *const lists[] = { "vips", "groups", "networks", "pools" };
	json_auto_t *shown = json_pack("[O*]", json_object_get(json_object_get(result, "schema"), "text"));
	json_array_extend(shown, json_object_get(plan, "settings_warnings"));
	for (size_t k = 0; k < countof(lists); k++)
		for (size_t i = 0; i < json_array_size(json_object_get(plan, lists[k])); i++)
			json_array_extend(shown, json_object_get(json_array_get(json_object_get(plan, lists[k]), i), "warnings"));
	json_auto_t *rest = warnings_subtract(json_object_get(result, "warnings"), shown);
	print_warnings(rest);
}

// Prints the plan of an operation that has no document: the values that it would set, and its outcome.
static void print_outcome(const struct cli *cli, const json_t *result)
{
	const char *noun = cli->command->noun;
	const char *field = json_given(result, noun) == nullptr && json_given(result, "dip") != nullptr ? "dip" : noun;
	const char *name = member_name_of_field(result, field);
	const struct operation *op = operation_lookup(cli->command->operation);
	plan_print_changes(json_object_get(result, "changes"));
	for (const struct argument *a = op->arguments; json_given(result, "changes") == nullptr && a->name != nullptr; a++)
		if (a->place == IN_BODY)
			plan_print_value(a->name, json_given(cli->args, a->name));
	if (json_array_size(json_object_get(result, "draining")) > 0)
		plan_print_value("backends to drain", json_object_get(result, "draining"));
	plan_print_value("muxes that go on", json_given(result, "muxes_left"));
	const bool has_vip = strcmp(field, "dip") == 0 && json_given(result, "vip") != nullptr;
	printf("plan: %s %s%swould be %s%s%s\n", field, name, name[0] != '\0' ? " " : "", json_get_text(result, "result"),
	       has_vip ? " of " : "", has_vip ? member_name_of_field(result, "vip") : "");
}

enum status change_report_plan(const struct cli *cli, json_t *result)
{
	const json_t *plan = json_given(result, "plan");
	const bool differs = strcmp(json_get_text(result, "result"), "unchanged") != 0;
	print_schema_plan(result);
	if (cli->options->is_json) {
		cli_print_json(result);
		return differs ? STATUS_CHANGES : STATUS_DONE;
	}
	print_plan_warnings(plan, result);
	if (plan != nullptr)
		plan_print(plan);
	else if (differs)
		print_outcome(cli, result);
	else
		printf("plan: `%s` would change nothing\n", COMMAND_NAME_TEXT(cli->command));
	json_decref(result);
	return differs ? STATUS_CHANGES : STATUS_DONE;
}

bool cli_only_previews(const struct cli *cli)
{
	const struct identity *who = &credentials_certificate(cli->credentials)->identity;
	if (who->role != IDENTITY_TENANT)
		return who->role != IDENTITY_OPERATOR;
	const struct ip_addr id = identity_id(who);
	SCOPED(store_fini) struct store own = {};
	struct error err = {};
	if (client_query(cli->client, query_addr(OBJECT_GRANT, QUERY_KEY, &id, 0), &own, &err) != 0)
		return false; // the plan's own query reports the cause
	const struct grant *g = store_lookup_grant(&own, who);
	return g != nullptr && (g->verbs & (GRANT_APPLY | GRANT_DELETE | GRANT_GROUPS | GRANT_NETWORKS)) == 0;
}

void change_report_refused_plan(struct error *err)
{
	if (err->code != ERR_TIMEOUT && err->code != ERR_UNAVAILABLE && err->code != ERR_NO_MEMORY)
		error_prefix(err, "this would be refused: ");
}
