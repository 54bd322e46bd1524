#include "manager/cli/nodes/node_call.h"

#include <string.h>

void node_put_list(json_t *args, const char *name, const char *text)
{
	char word[2 * NAME_BYTES]; // what is cut here is too long for any list
	if (text == NULL)
		return;
	json_t *list = json_array();
	for (text += strspn(text, ", "); *text != '\0'; text += strspn(text, ", ")) {
		const size_t n = strcspn(text, ", ");
		(void)text_format(word, sizeof word, "%.*s", (int)n, text);
		json_array_append_new(list, cli_word(word));
		text += n;
	}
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

// "egress_pps: " becomes "--egress-pps: ", and "groups[1]: " becomes "--groups: ".
static void name_option(struct api_call *call)
{
	struct error old = call->err;
	const size_t n = strspn(old.text, "abcdefghijklmnopqrstuvwxyz_");
	const char *rest = strchr(old.text, ':');
	if (rest == NULL || (old.text[n] != '[' && (old.text[n] != ':' || !call->is_bad_request)))
		return;
	for (size_t i = 0; i < n; i++)
		if (old.text[i] == '_')
			old.text[i] = '-';
	error_set(&call->err, old.code, "--%.*s%s", (int)n, old.text, rest);
}

enum status node_report(struct api_call *call)
{
	static const struct {
		const char *of_api;
		const char *of_command;
		bool is_first;
	} words[] = {
		{ "--addresses:", "--address:", true },
		{ "vm:", "vm move:", true },
		{ "`dip`", "--dip", false },
		{ "`vip`", "--vip", false },
		{ "`outside`", "--outside", false },
		{ "the name of one of the tenant's groups", "names of the tenant's groups, like web,ssh, or \"\" for none",
		  false },
	};
	name_option(call);
	for (size_t i = 0; i < sizeof words / sizeof *words; i++) {
		const struct error old = call->err;
		const char *at = strstr(old.text, words[i].of_api);
		if (at != NULL && (at == old.text || !words[i].is_first))
			error_set(&call->err, old.code, "%.*s%s%s", (int)(at - old.text), old.text, words[i].of_command,
			          at + strlen(words[i].of_api));
	}
	return cli_report_call(call);
}

enum status node_call(struct cli *cli, const char *operation, json_t *args, json_t **ret_result)
{
	struct api_call call;
	const enum status status = cli_try(cli, operation, json_incref(args), &call, ret_result);
	return status != STATUS_DONE || call.err.code == 0 ? status : node_report(&call);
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
