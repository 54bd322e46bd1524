// anantactl settings ...: what holds for the cluster as a whole.
#include <inttypes.h>
#include <string.h>

#include "common/base/prose.h"
#include "common/tls/credentials.h"
#include "manager/clients/cli/vips/changes/apply_print.h"
#include "manager/clients/cli/shell/change_report.h"
#include "manager/clients/cli/shell/binding.h"
#include "manager/clients/cli/shell/document_edits.h"
#include "manager/clients/cli/shell/table.h"
#include "manager/clients/cli/shell/shared_rows.h"
#include "manager/clients/documents/settings_edit.h"
#include "manager/clients/documents/settings_json.h"

// ---- history ----

// "walls.dips, keys.rotate_s".
static json_t *join_keys(const json_t *diff)
{
	char text[1024] = "";
	for (size_t i = 0; i < json_array_size(diff); i++)
		prose_append(text, sizeof text, "%s%s", i > 0 ? ", " : "",
		             json_string_value(json_object_get(json_array_get(diff, i), "field")));
	return json_string(text);
}

static void print_history(const json_t *versions)
{
	json_t *rows = json_deep_copy(versions);
	cli_warn_of_uncertain_time(versions);
	for (size_t i = 0; i < json_array_size(rows); i++) {
		json_t *row = json_array_get(rows, i);
		json_object_set(row, "author", json_object_get(row, "author_name"));
		json_object_set_new(row, "changes", join_keys(json_object_get(row, "changes")));
	}
	table_print_rows("<VERSION TIME AUTHOR CHANGES", rows);
}

// ---- show ----

static void print_value(const json_t *value)
{
	char *text = json_dumps(value, JSON_ENCODE_ANY);
	fputs(json_is_string(value) ? json_string_value(value) : text, stdout);
	free(text);
}

static void print_field(const json_t *field)
{
	const json_t *value = json_given(field, "value");
	printf("%-27s ", json_get_text(field, "field"));
	for (size_t i = 0; i < json_array_size(value); i++) {
		fputs(i == 0 ? "" : ", ", stdout);
		print_value(json_array_get(value, i));
	}
	if (value != NULL && !json_is_array(value))
		print_value(value);
	else if (json_given(field, "default") != NULL)
		printf("%s" SETTINGS_DEFAULT_REMARK, json_get_text(field, "default"));
	else if (json_array_size(value) == 0)
		putchar('-');
	putchar('\n');
}

static void print_settings(const json_t *document)
{
	const json_t *status = json_object_get(document, "status");
	const json_t *fields = json_object_get(status, "fields");
	printf("%-27s %s\n", "settings", json_get_flag(status, "applied") ? "applied" : "the defaults");
	for (size_t i = 0; i < json_array_size(fields); i++)
		print_field(json_array_get(fields, i));
}

static enum status show_settings(struct cli *cli, const char *operand)
{
	json_object_set_new(cli->args, "verbose", json_boolean(!cli->options->is_json));
	return edits_show(cli, operand);
}

// ---- changes ----

// Frees the warnings.
static enum status report_input(int code, const struct error *err, json_t *warnings)
{
	for (size_t i = 0; i < json_array_size(warnings); i++)
		cli_complain("warning: %s", json_string_value(json_array_get(warnings, i)));
	json_decref(warnings);
	if (code != 0)
		cli_complain("%s", err->text);
	return code == 0 ? STATUS_DONE : STATUS_USAGE;
}

static void print_result(const struct cli *cli, const json_t *result)
{
	if (cli->options->is_json)
		return;
	printf("settings %s (version %" PRIu64 ")\n", json_get_text(result, "result"), json_get_number(result, "version"));
	print_settings_changes(json_object_get(result, "changes"));
	(void)fflush(stdout);
}

static enum status report_plan(const struct cli *cli, json_t *result)
{
	const bool differs = strcmp(json_get_text(result, "result"), "unchanged") != 0;
	if (cli->options->is_json) // the text has it among the warnings
		print_schema_plan(result);
	json_t *step = json_incref(json_object_get(result, "schema")); // change_report_notes would report it as done
	json_object_del(result, "schema");
	json_object_del(result, "dry_run");
	if (differs)
		json_object_set_new(result, "result", json_string("would change"));
	print_result(cli, result);
	change_report_notes(cli, result);
	if (step != NULL)
		json_object_set_new(result, "schema", step);
	if (cli->options->is_json)
		cli_print_json(result);
	else
		json_decref(result);
	return differs ? STATUS_CHANGES : STATUS_DONE;
}

static enum status plan(struct cli *cli)
{
	struct api_call call;
	json_t *result = NULL;
	enum status status = cli_connect(cli);
	const enum identity_role role =
		status == STATUS_DONE ? credentials_certificate(cli->credentials)->identity.role : IDENTITY_NONE;
	if (role == IDENTITY_TENANT || role == IDENTITY_PLACER) // the leader would show them the defaults
		status = cli_report(
			&(struct error){ .code = ERR_DENIED, .text = "settings: --dry-run needs the role operator or viewer" });
	if (status != STATUS_DONE)
		return status;
	json_object_del(cli->args, "dry_run");
	json_object_set_new(cli->args, cli_only_previews(cli) ? "preview" : "dry_run", json_true());
	status = cli_try(cli, cli->command->operation, json_copy(cli->args), &call, &result);
	if (status != STATUS_DONE)
		return status;
	if (result != NULL)
		return report_plan(cli, result);
	if (error_reason(&call.err) != REASON_BAD_REQUEST && call.err.code != ERR_NOT_FOUND)
		change_report_refused_plan(&call.err);
	return cli_report(&call.err);
}

static enum status change_settings(struct cli *cli, const char *operand)
{
	json_t *result = NULL;
	if (options_has(cli->options, "--dry-run"))
		return plan(cli);
	const enum status status = cli_perform(cli, cli->command->operation, &result);
	if (result == NULL)
		return status;
	if (cli->command->outcome != NULL)
		change_report_name_state(cli, cli->command->outcome, result);
	print_result(cli, result);
	return change_report_end(cli, result);
}

static enum status set_settings(struct cli *cli, const char *operand)
{
	const struct options *o = cli->options;
	struct cluster_settings trial = { 0 };
	struct error err = { 0 };
	int code = 0;
	if (operand == NULL) {
		cli_complain("settings set: KEY=VALUE is missing; `anantactl settings show` lists the keys");
		return STATUS_USAGE;
	}
	json_t *warnings = json_array();
	for (int i = 2; code == 0 && i < o->n_operands; i++) // typing errors need no manager
		code = settings_edit_apply(&trial, o->operands[i], warnings, &err);
	json_decref(warnings); // the operation returns those that hold for the cluster's settings
	if (report_input(code, &err, NULL) != STATUS_DONE)
		return STATUS_USAGE;
	json_t *assignments = json_array();
	for (int i = 2; i < o->n_operands; i++)
		json_array_append_new(assignments, cli_word(o->operands[i]));
	json_object_set_new(cli->args, "assignments", assignments);
	return change_settings(cli, NULL);
}

static enum status apply_settings(struct cli *cli, const char *operand)
{
	json_t *document = NULL;
	struct error err = { 0 };
	if (cli->options->n_files > 1) {
		cli_complain("settings apply: one -f only");
		return STATUS_USAGE;
	}
	json_t *warnings = json_array();
	const int code = settings_json_read_file(options_get(cli->options, "--file"), warnings, &document, &err);
	if (report_input(code, &err, warnings) != STATUS_DONE)
		return STATUS_USAGE;
	json_object_set_new(cli->args, "document", document);
	return change_settings(cli, NULL);
}

// clang-format off
#define OPTION_IF_VERSION_OF_SETTINGS \
	OPTION("--if-version", "N", VALUE_NUMBER, "refuse if the settings have changed since this version", \
	       .argument = "unchanged_since")

const struct command settings_commands[] = {
	{ "settings", "show", READS, TOPIC_SITE,
	  "show the site's settings. With -o json, print a document for `settings apply`", "settings show -o json",
	  .operation = "settings.show", .run = show_settings, .print = print_settings, OPTIONS(OPTION_VERSION) },
	{ "settings", "set", CHANGES, TOPIC_SITE,
	  "change some settings, and keep the others. KEY=default resets one. Lists take A,B or JSON, also with += and -=",
	  "settings set walls.dips=closed walls.prefixes+=10.0.0.0/16", .operation = "settings.set", .run = set_settings,
	  OPERANDS(OPERAND("KEY=VALUE", VALUE_TEXT, .is_many = true)),
	  OPTIONS(OPTION_WAIT, OPTION_IF_VERSION_OF_SETTINGS, OPTION_DRY_RUN) },
	{ "settings", "edit", CHANGES, TOPIC_SITE, "edit the settings in $EDITOR, and see the plan before they are applied",
	  "settings edit", .operation = "settings.put", .run = edits_open_editor,
	  OPTIONS(OPTION_WAIT, OPTION_YES_TO_PLAN, OPTION_DRY_RUN) },
	{ "settings", "apply", CHANGES, TOPIC_SITE,
	  "apply settings from a JSON or YAML document. Omitted settings stay, and the value default resets one",
	  "settings apply -f settings.json", .operation = "settings.put", .run = apply_settings, .outcome = "applied",
	  OPTIONS(OPTION_FILE, OPTION_WAIT, OPTION_IF_VERSION_OF_SETTINGS, OPTION_DRY_RUN) },
	{ "settings", "reset", CHANGES, TOPIC_SITE, "restore the default settings, except those that would remove a protection", "settings reset",
	  .operation = "settings.reset", .run = change_settings, .outcome = "reset to the defaults",
	  OPTIONS(OPTION_WAIT, OPTION_IF_VERSION_OF_SETTINGS, OPTION_DRY_RUN) },
	{ "settings", "history", READS, TOPIC_SITE, "list the versions of the settings", "settings history",
	  .operation = "settings.versions", .print = print_history },
	{ "settings", "rollback", CHANGES, TOPIC_SITE, "restore an earlier version of the settings",
	  "settings rollback --to 12", .operation = "settings.rollback", .run = change_settings, .outcome = "rolled back",
	  OPTIONS(OPTION_WAIT, OPTION_IF_VERSION_OF_SETTINGS, OPTION_DRY_RUN, OPTION_TO_VERSION) },
	{ 0 },
};
// clang-format on
