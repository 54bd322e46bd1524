#include "manager/cli/nodes/node_call.h"

#include <string.h>

#include "common/base/list_reader.h"

void node_put_list(json_t *args, const char *name, const char *text)
{
	if (text == NULL)
		return;
	json_t *list = json_array();
	for (struct list_reader l = { .rest = text }; list_next(&l);)
		json_array_append_new(list, cli_word(l.item));
	json_object_set_new(args, name, list);
}

enum status node_put_addr(json_t *args, const char *name, const char *what, const char *text)
{
	struct ip_addr addr;
	if (text == NULL)
		return STATUS_DONE;
	const enum status status = cli_parse_addr(what, text, &addr);
	if (status == STATUS_DONE)
		json_object_set_new(args, name, json_from_addr(&addr));
	return status;
}

enum status node_put_policy(const struct cli *cli, json_t *args)
{
	json_t *policy =
		json_pack("{s:o*}", "tenant",
	              options_has(cli->options, OPTION_TENANT) ? cli_word(options_get(cli->options, OPTION_TENANT)) : NULL);
	node_put_list(policy, "groups", options_get(cli->options, OPTION_GROUPS));
	if (cli_put_number(cli, OPTION_EGRESS_PPS, "egress_pps", policy) != STATUS_DONE ||
	    cli_put_number(cli, OPTION_EGRESS_BPS, "egress_bps", policy) != STATUS_DONE)
		return STATUS_USAGE;
	json_object_update_new(args, policy);
	return STATUS_DONE;
}

enum status node_check_name(const char *noun, const char *name)
{
	if (text_is_name(name))
		return STATUS_DONE;
	cli_complain("%s: a name is 1 to 63 characters from A-Z a-z 0-9 . _ -", noun);
	return STATUS_USAGE;
}

// The field "egress_pps" is the option "--egress-pps", and "groups[1]" is "--groups".
enum status node_report(struct error *err)
{
	char option[ERROR_FIELD_BYTES];
	const size_t n = strspn(err->field, "abcdefghijklmnopqrstuvwxyz_");
	const bool is_bad_request = error_reason(err) == REASON_BAD_REQUEST;
	const bool is_item = err->field[n] == '[';
	(void)text_format(option, sizeof option, "--%.*s", (int)n, err->field);
	for (char *at = option; (at = strchr(at, '_')) != NULL;)
		*at = '-';
	if (is_item && is_bad_request && strcmp(option, "--groups") == 0)
		error_because(err, REASON_BAD_REQUEST,
		              "--groups: must be names of the tenant's groups, like web,ssh, or \"\" for none");
	else if (is_item || (is_bad_request && err->field[n] == '\0'))
		error_rename_field(err, strcmp(option, "--addresses") == 0 ? "--address" : option);
	else if (strcmp(err->field, "vm") == 0)
		error_rename_field(err, "vm move");
	return cli_report(err);
}

bool node_clear_groups(const struct cli *cli, json_t *args, const struct error *refusal)
{
	const bool is_unknown = refusal->code == ERR_NOT_FOUND && strncmp(refusal->field, "groups", strlen("groups")) == 0;
	const bool lacks_tenant = refusal->code == ERR_INVALID && strcmp(refusal->field, "tenant") == 0;
	if (!(is_unknown || lacks_tenant) || !list_is_none(options_get(cli->options, OPTION_GROUPS)) ||
	    json_array_size(json_object_get(args, "groups")) == 0)
		return false;
	node_put_list(args, "groups", "");
	return true;
}

enum status node_call(struct cli *cli, const char *operation, json_t *args, json_t **ret_result)
{
	struct api_call call;
	enum status status = cli_try(cli, operation, json_incref(args), &call, ret_result);
	if (status == STATUS_DONE && node_clear_groups(cli, args, &call.err))
		status = cli_try(cli, operation, json_incref(args), &call, ret_result);
	return status != STATUS_DONE || call.err.code == 0 ? status : node_report(&call.err);
}

json_t *node_poll(struct cli *cli, const char *operation, json_t *args)
{
	struct api_call call;
	json_t *result = NULL;
	const enum status status = cli_try(cli, operation, args, &call, &result);
	return status == STATUS_DONE && call.err.code == ERR_NOT_FOUND ? json_object() : result;
}

void node_keep_fields(json_t *result, const char *fields)
{
	json_t *all = json_copy(result);
	json_object_clear(result);
	for (; *fields != '\0'; fields += strspn(fields, " ")) {
		char field[NAME_BYTES];
		(void)text_format(field, sizeof field, "%.*s", (int)strcspn(fields, " "), fields);
		json_object_set(result, field, json_object_get(all, field));
		fields += strlen(field);
	}
	json_decref(all);
}

void node_complain_of_warnings(json_t *result)
{
	const json_t *warnings = json_object_get(result, "warnings");
	(void)fflush(stdout);
	for (size_t i = 0; i < json_array_size(warnings); i++)
		cli_complain("warning: %s", json_string_value(json_array_get(warnings, i)));
	json_object_del(result, "warnings");
}
