// anantactl settings ...: what holds for the cluster as a whole.
#include <string.h>

#include "manager/cli/commands/schema_raise.h"
#include "common/io/fields_json.h"
#include "manager/cli/documents/settings_json.h"
#include "manager/cli/shell/command.h"

static void print_value(const json_t *value)
{
	char *text = json_dumps(value, JSON_ENCODE_ANY);
	fputs(json_is_string(value) ? json_string_value(value) : text, stdout);
	free(text);
}

static bool is_safe_by_default(const struct field *f, const struct store *state)
{
	return strcmp(f->group, "walls") == 0 ? state->cluster.began_closed : state->cluster.began_owned;
}

static void print_field(const struct field *f, const struct store *state)
{
	char name[40];
	(void)text_format(name, sizeof name, "%s.%s", f->group, f->name);
	json_t *value = field_json_make(f, &state->settings);
	printf("%-27s ", name);
	for (size_t i = 0; i < json_array_size(value); i++) {
		fputs(i == 0 ? "" : ", ", stdout);
		print_value(json_array_get(value, i));
	}
	if (value != NULL && !json_is_array(value))
		print_value(value);
	else if (f->type == FIELD_WORD) // 1 is the safe word of each, and 2 what clusters did before it came
		printf("%s (this cluster's default)", field_word_of(f->words, is_safe_by_default(f, state) ? 1 : 2)->text);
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
	const struct store *state = &cli->state;
	enum status status = cli_query(cli, query_all(OBJECT_CLUSTER, 0));
	if (status != STATUS_DONE)
		return status;
	if (cli->options->is_json)
		cli_print_json(settings_json_make(&state->settings));
	else
		print_settings(state);
	return STATUS_DONE;
}

static enum status send_settings(struct cli *cli, struct change *change, const char *what)
{
	uint64_t version;
	bool is_unchanged;
	enum status status = schema_submit(cli, &(struct change_list){ 1, 1, change }, &version, &is_unchanged);
	if (status != STATUS_DONE)
		return status;
	if (cli->options->is_json)
		cli_print_json(json_pack("{s:s, s:I}", "result", what, "version", (json_int_t)version));
	else
		printf("settings %s (version %llu)\n", what, (unsigned long long)version);
	return STATUS_DONE;
}

static enum status apply_settings(struct cli *cli, const char *operand)
{
	struct change put = { .key = { .kind = OBJECT_SETTINGS } };
	struct error err = { 0 };
	if (cli->options->n_files > 1) {
		cli_complain("settings apply: one -f only");
		return STATUS_USAGE;
	}
	json_t *warnings = json_array();
	const int code = settings_json_read_file(options_get(cli->options, OPTION_FILE), warnings, &put.settings, &err);
	for (size_t i = 0; i < json_array_size(warnings); i++)
		cli_complain("warning: %s", json_string_value(json_array_get(warnings, i)));
	json_decref(warnings);
	if (code != 0) {
		cli_complain("%s", err.text);
		return STATUS_USAGE;
	}
	return send_settings(cli, &put, "applied");
}

static enum status reset_settings(struct cli *cli, const char *operand)
{
	struct change delete = { .key = { .kind = OBJECT_SETTINGS }, .is_delete = true };
	return send_settings(cli, &delete, "reset to the defaults");
}

const struct command settings_commands[] = {
	{ "settings", "show", NULL, 0, 0,
	  "show the cluster's settings. With -o json, print a document for `settings apply`", "settings show -o json",
	  show_settings },
	{ "settings", "apply", NULL, OPTION_FILE, 0,
	  "replace all settings from a JSON or YAML document. Omitted settings return to their defaults",
	  "settings apply -f settings.json", apply_settings },
	{ "settings", "reset", NULL, 0, 0, "restore the default settings", "settings reset", reset_settings },
	{ 0 },
};
