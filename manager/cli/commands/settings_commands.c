// anantactl settings ...: what holds for the cluster as a whole.
#include <string.h>

#include "common/io/fields_json.h"
#include "common/model/schema.h"
#include "common/tls/credentials.h"
#include "manager/cli/commands/schema_raise.h"
#include "manager/cli/commands/version_commands.h"
#include "manager/api/plan/plan.h"
#include "manager/documents/settings_edit.h"
#include "manager/documents/settings_json.h"
#include "manager/cli/shell/ack_wait.h"
#include "manager/api/plan/unannounced.h"

#define SETTINGS_ATTEMPTS 50 // each failed attempt means that another command has succeeded
#define CHANGE_OPTIONS (OPTION_DRY_RUN | OPTION_IF_VERSION | OPTION_WAIT)

// ---- history ----

// After a query. Each version has its settings; the list is the caller's either way.
static enum status get_history(struct cli *cli, struct vip_version_list *list)
{
	struct error err = { 0 };
	if (cli->state.schema < SCHEMA_SERVED) {
		cli_complain(
			"this cluster keeps no history of its settings yet; upgrade it, and run `anantactl cluster finalize`");
		return STATUS_REFUSED;
	}
	int code = client_get_versions(cli->client, &vip_version_settings_id, 0, list, &err);
	for (uint32_t i = 0; code == 0 && i < list->n; i++)
		if (list->items[i].settings == NULL)
			code = error_set(&err, ERR_MALFORMED, "the leader sent a version without its settings");
	return code == 0 ? STATUS_DONE : cli_report(&err);
}

// Queries the state, and gets the version that the option names.
static enum status get_version(struct cli *cli, option_set option, struct cluster_settings *ret_settings)
{
	struct vip_version_list list = { 0 };
	uint64_t version = 0;
	uint32_t i = 0;
	enum status status = read_number_option(cli, option, &version);
	if (status == STATUS_DONE)
		status = cli_query(cli, query_all(OBJECT_CLUSTER, 0));
	if (status == STATUS_DONE)
		status = get_history(cli, &list);
	while (i < list.n && list.items[i].version != version)
		i++;
	if (status == STATUS_DONE && i == list.n) {
		cli_complain("settings: version %llu is not kept; `anantactl settings history` lists those that are",
		             (unsigned long long)version);
		status = STATUS_REFUSED;
	}
	if (status == STATUS_DONE)
		*ret_settings = *list.items[i].settings;
	vip_version_list_fini(&list);
	return status;
}

// "walls.dips, keys.rotate_s". Frees the list.
static json_t *join_keys(json_t *diff)
{
	char text[1024] = "";
	for (size_t i = 0; i < json_array_size(diff); i++)
		(void)text_format(text + strlen(text), sizeof text - strlen(text), "%s%s", i > 0 ? ", " : "",
		                  json_string_value(json_object_get(json_array_get(diff, i), "field")));
	json_decref(diff);
	return json_string(text);
}

static enum status show_history(struct cli *cli, const char *operand)
{
	struct vip_version_list list = { 0 };
	enum status status = cli_query(cli, query_all(OBJECT_CLUSTER, 0));
	if (status == STATUS_DONE)
		status = get_history(cli, &list);
	if (status == STATUS_DONE) {
		json_t *rows = json_array();
		for (uint32_t i = list.n; i-- > 0;) {
			const struct vip_version *v = &list.items[i];
			json_t *diff = settings_edit_diff(list.items[i > 0 ? i - 1 : 0].settings, v->settings);
			json_array_append_new(rows, json_pack("{s:I, s:o, s:s, s:b, s:o}", "version", (json_int_t)v->version,
			                                      "time", json_from_time(v->time_ms), "author", v->author, "present",
			                                      (int)(i + 1 == list.n), "changes",
			                                      cli->options->is_json ? diff : join_keys(diff)));
		}
		cli_print_rows(cli, "<VERSION TIME AUTHOR CHANGES", rows);
	}
	vip_version_list_fini(&list);
	return status;
}

// ---- show ----

static void print_value(const json_t *value)
{
	char *text = json_dumps(value, JSON_ENCODE_ANY);
	fputs(json_is_string(value) ? json_string_value(value) : text, stdout);
	free(text);
}

static void print_field(const struct field *f, const struct store *state)
{
	char name[40];
	const struct cluster_settings resolved = protections_resolve(state, &state->settings);
	(void)text_format(name, sizeof name, "%s.%s", f->group, f->name);
	json_t *value = field_json_make(f, &state->settings);
	printf("%-27s ", name);
	for (size_t i = 0; i < json_array_size(value); i++) {
		fputs(i == 0 ? "" : ", ", stdout);
		print_value(json_array_get(value, i));
	}
	if (value != NULL && !json_is_array(value))
		print_value(value);
	else if (f->type == FIELD_WORD)
		printf("%s (this cluster's default)", field_word_of(f->words, field_number(f, &resolved))->text);
	else if (json_array_size(value) == 0)
		putchar('-');
	putchar('\n');
	json_decref(value);
}

static void print_settings(const struct store *state)
{
	printf("%-27s %s\n", "settings", state->has_settings ? "applied" : "the defaults");
	for (uint32_t i = 0; i < settings_record.n_fields; i++)
		if (settings_record.fields[i].name != NULL)
			print_field(&settings_record.fields[i], state);
}

static enum status show_settings(struct cli *cli, const char *operand)
{
	struct store *state = &cli->state;
	const bool is_past = options_has(cli->options, OPTION_VERSION);
	const enum status status =
		is_past ? get_version(cli, OPTION_VERSION, &state->settings) : cli_query(cli, query_all(OBJECT_CLUSTER, 0));
	if (status != STATUS_DONE)
		return status;
	state->has_settings = state->has_settings || is_past;
	if (cli->options->is_json)
		cli_print_json(settings_json_make(&state->settings));
	else
		print_settings(state);
	return STATUS_DONE;
}

// ---- changes ----

struct request {
	const char *what; // "applied"
	bool is_edit; // the operands change the current settings. Otherwise `change` replaces them
	struct change change;
	bool has_if_version;
	uint64_t if_version;
};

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

static enum status apply_operands(const struct options *o, struct cluster_settings *settings, bool warns)
{
	struct error err = { 0 };
	json_t *warnings = json_array();
	int code = 0;
	for (int i = 2; code == 0 && i < o->n_operands; i++)
		code = settings_edit_apply(settings, o->operands[i], warnings, &err);
	if (!warns)
		json_array_clear(warnings);
	return report_input(code, &err, warnings);
}

// Compares with cli->state.
static enum status report(struct cli *cli, const struct request *r, uint64_t version)
{
	struct lost_protections lost;
	json_t *document = NULL;
	json_t *diff = settings_edit_diff(&cli->state.settings, &r->change.settings);
	const bool is_plan = options_has(cli->options, OPTION_DRY_RUN);
	const bool differs = !cluster_settings_equal(&cli->state.settings, &r->change.settings);
	const char *what = is_plan ? "would change" : r->what;
	if (!differs && (is_plan || r->is_edit))
		what = "unchanged";
	protections_compare_settings(&cli->state, &cli->state.settings, &r->change.settings, &lost);
	if (cli->options->is_json) {
		document = json_pack("{s:s, s:I, s:O, s:o}", "result", what, "version", (json_int_t)version, "changes", diff,
		                     "warnings", plan_add_lost(json_array(), &lost));
	} else {
		printf("settings %s (version %llu)\n", what, (unsigned long long)version);
		settings_edit_print(diff);
		(void)fflush(stdout);
		plan_print_lost(&lost);
	}
	json_decref(diff);
	const enum status status = !is_plan ? ack_wait(cli, version, document) : differs ? STATUS_CHANGES : STATUS_DONE;
	if (document != NULL)
		cli_print_json(document);
	return status;
}

static enum status show_plan(struct cli *cli, struct request *r)
{
	const struct change_list changes = { 1, 1, &r->change };
	struct schema_step step;
	struct store after;
	const enum identity_role role = credentials_certificate(cli->credentials)->identity.role;
	if (role == IDENTITY_TENANT || role == IDENTITY_PLACER) // they do not see the real settings
		return cli_report(
			&(struct error){ .code = ERR_DENIED, .text = "settings: --dry-run takes the role operator or viewer" });
	enum status status = schema_step_for(cli, &changes, &step);
	if (status == STATUS_DONE && r->change.settings.ip6_hash != cli->state.settings.ip6_hash)
		status = cli_query_more(cli, query_all(OBJECT_VIP, 0)); // an IPv6 VIP forbids it
	if (status != STATUS_DONE)
		return status;
	if (step.to != 0)
		cli->state.schema = step.to;
	if (step.refusal.code != 0 || plan_apply(&cli->state, &changes, 0, &after, &step.refusal) != 0) {
		(void)error_prefix(&step.refusal, "this would be refused: ");
		return cli_report(&step.refusal);
	}
	store_fini(&after);
	if (step.to != 0)
		cli_complain("warning: this would raise the cluster to schema %u, which excludes earlier programs", step.to);
	return report(cli, r, cli->state.version);
}

// The command holds only for the settings that were read. Before SCHEMA_SERVED a change of any VIP defeats it, too, so the last attempt to
// replace all settings is unconditional.
static enum status submit(struct cli *cli, struct request *r, bool is_last, struct submission *ret)
{
	struct vip_expect expect = { vip_version_settings_id, cli->state.version };
	struct command_terms terms = { 0 };
	if (r->has_if_version && r->if_version < expect.version)
		expect.version = r->if_version > 0 ? r->if_version : 1;
	if (cli->state.schema >= SCHEMA_SERVED)
		terms.expects = (struct vip_expect_list){ 1, 1, &expect };
	else if (r->is_edit || !is_last)
		terms.since_version = expect.version;
	return schema_submit_if(cli, &(struct change_list){ 1, 1, &r->change }, terms, ret);
}

static enum status change_settings(struct cli *cli, struct request *r)
{
	struct submission s = { 0 };
	uint64_t tried_version = 0;
	r->change.key.kind = OBJECT_SETTINGS;
	if (read_if_version(cli, &r->if_version, &r->has_if_version) != STATUS_DONE)
		return STATUS_USAGE;
	for (uint32_t attempt = 1; attempt <= SETTINGS_ATTEMPTS; attempt++) {
		enum status status = cli_query(cli, query_all(OBJECT_CLUSTER, 0));
		if (status == STATUS_DONE && r->is_edit) {
			r->change.settings = cli->state.settings;
			status = apply_operands(cli->options, &r->change.settings, false);
		}
		if (status != STATUS_DONE)
			return status;
		if (!r->is_edit &&
		    unannounced_check_settings(cli->client, &cli->state.settings, &r->change.settings, &s.err) != 0)
			break;
		if (options_has(cli->options, OPTION_DRY_RUN))
			return show_plan(cli, r);
		if (attempt > 1 && cli->state.version == tried_version) // the conflict was not with another command
			break;
		tried_version = cli->state.version;
		status = submit(cli, r, attempt == SETTINGS_ATTEMPTS, &s);
		if (status != STATUS_DONE)
			return status;
		if (s.err.code != ERR_CONFLICT || r->has_if_version)
			break;
	}
	return s.err.code == 0 ? report(cli, r, s.version) : cli_report(&s.err);
}

static enum status set_settings(struct cli *cli, const char *operand)
{
	struct request r = { .what = "changed", .is_edit = true };
	if (operand == NULL) {
		cli_complain("settings set: KEY=VALUE is missing; `anantactl settings show` lists the keys");
		return STATUS_USAGE;
	}
	const enum status status = apply_operands(cli->options, &r.change.settings, true); // typing errors need no manager
	return status != STATUS_DONE ? status : change_settings(cli, &r);
}

static enum status apply_settings(struct cli *cli, const char *operand)
{
	struct request r = { .what = "applied" };
	struct error err = { 0 };
	if (cli->options->n_files > 1) {
		cli_complain("settings apply: one -f only");
		return STATUS_USAGE;
	}
	json_t *warnings = json_array();
	const int code =
		settings_json_read_file(options_get(cli->options, OPTION_FILE), warnings, &r.change.settings, &err);
	const enum status status = report_input(code, &err, warnings);
	return status != STATUS_DONE ? status : change_settings(cli, &r);
}

static enum status reset_settings(struct cli *cli, const char *operand)
{
	struct request r = { .what = "reset to the defaults",
		                 .change = { .is_delete = true, .settings = cluster_settings_default() } };
	return change_settings(cli, &r);
}

static enum status roll_back(struct cli *cli, const char *operand)
{
	struct request r = { .what = "rolled back" };
	const enum status status = get_version(cli, OPTION_TO, &r.change.settings);
	return status != STATUS_DONE ? status : change_settings(cli, &r);
}

const struct command settings_commands[] = {
	{ "settings", "show", NULL, 0, OPTION_VERSION,
	  "show the cluster's settings. With -o json, print a document for `settings apply`", "settings show -o json",
	  show_settings },
	{ "settings", "set", "KEY=VALUE...", 0, CHANGE_OPTIONS,
	  "change some settings, and keep the others. KEY=default resets one. Lists take A,B or JSON, also with += and -=",
	  "settings set walls.dips=closed walls.prefixes+=10.0.0.0/16", set_settings },
	{ "settings", "apply", NULL, OPTION_FILE, CHANGE_OPTIONS,
	  "replace all settings from a JSON or YAML document. Omitted settings return to their defaults",
	  "settings apply -f settings.json", apply_settings },
	{ "settings", "reset", NULL, 0, CHANGE_OPTIONS, "restore the default settings", "settings reset", reset_settings },
	{ "settings", "history", NULL, 0, 0, "list the versions of the settings", "settings history", show_history },
	{ "settings", "rollback", NULL, OPTION_TO, CHANGE_OPTIONS, "restore an earlier version of the settings",
	  "settings rollback --to 12", roll_back },
	{ 0 },
};
