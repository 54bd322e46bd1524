#include "manager/clients/cli/shell/binding.h"

#include <string.h>

#include "common/base/list_reader.h"
#include "common/base/scope.h"
#include "common/base/text.h"
#include "common/model/fields.h"
#include "common/model/typed_port.h"
#include "manager/clients/api/vips/changes/vip_editing.h"
#include "manager/clients/api/table/operations.h"
#include "manager/clients/cli/shell/change_report.h"
#include "manager/clients/cli/shell/network_names.h"
#include "manager/clients/cli/shell/table.h"
#include "manager/clients/documents/group_json.h"

// ---- arguments ----

static enum status refuse_value(const struct error *err)
{
	cli_complain("%s", err->text);
	return STATUS_USAGE;
}

void cli_put_list(json_t *args, const char *argument, const char *text)
{
	if (text == nullptr)
		return;
	json_t *list = json_array();
	for (struct list_reader l = { .rest = text }; list_next(&l);)
		json_array_append_new(list, cli_word(l.item));
	json_object_set_new(args, argument, list);
}

enum status cli_put_number(const struct cli *cli, const char *option, const char *argument, json_t *args)
{
	struct error err = {};
	uint64_t number = 0;
	if (options_get_number(cli->options, option, 0, UINT64_MAX - 1, &number, &err) != 0)
		return refuse_value(&err);
	if (options_has(cli->options, option))
		json_object_set_new(args, argument, json_integer(number < INT64_MAX ? (json_int_t)number : INT64_MAX));
	return STATUS_DONE;
}

static enum status put_limit(struct cli *cli, const char *option, const char *argument, const char *text)
{
	struct error err = {};
	uint64_t limit = 0;
	if (strcmp(text, "none") != 0 && options_get_number(cli->options, option, 1, UINT32_MAX, &limit, &err) != 0) {
		cli_complain("%s; \"none\" means no limit", err.text);
		return STATUS_USAGE;
	}
	json_object_set_new(cli->args, argument, json_integer((json_int_t)limit));
	return STATUS_DONE;
}

static enum status put_address(struct cli *cli, const struct parameter *p, const char *argument, const char *text)
{
	struct ip_prefix prefix;
	if (p->type == VALUE_FLOATING_IP && vip_editing_parse_prefix(text, &prefix)) {
		json_object_set_new(cli->args, argument, json_string(text));
		return STATUS_DONE;
	}
	const enum status status = cli_parse_addr(p->name, text, &prefix.addr);
	if (status == STATUS_DONE)
		json_object_set_new(cli->args, argument, json_from_addr(&prefix.addr));
	return status;
}

// Stores the address of DIP[:PORT] in the named argument, and its port in the argument `port`.
static enum status put_backend(struct cli *cli, const char *argument, const char *text)
{
	struct typed_host backend;
	struct error err = {};
	if (typed_host_parse(text, &backend, &err) != 0) {
		error_prefix(&err, "DIP: ");
		return refuse_value(&err);
	}
	if (backend.protocol != 0 || backend.path[strspn(backend.path, "/")] != '\0') {
		cli_complain("DIP: must be an address or a name, with or without :PORT, got \"%.80s\"", cli_shown(text));
		return STATUS_USAGE;
	}
	if (!backend.has_addr && cli_parse_addr("DIP", backend.name, &backend.addr) != STATUS_DONE)
		return STATUS_USAGE;
	json_object_set_new(cli->args, argument, json_from_addr(&backend.addr));
	if (typed_host_port(&backend) != 0)
		json_object_set_new(cli->args, "port", json_integer(typed_host_port(&backend)));
	return STATUS_DONE;
}

static enum status put_group(struct cli *cli, const char *text)
{
	struct error err = {};
	struct qualified_name group;
	if (group_json_split_name(text, &group, &err) != 0)
		return refuse_value(&err);
	json_object_update_new(cli->args, json_pack("{s:s, s:s}", "tenant", group.tenant, "name", group.name));
	return STATUS_DONE;
}

static enum status put_network(struct cli *cli, const char *text)
{
	struct network_name network;
	const enum status status = cli_parse_network(cli, text, &network);
	if (status == STATUS_DONE)
		json_object_update_new(cli->args, json_pack("{s:s, s:s}", "tenant", network.tenant, "network", network.name));
	return status;
}

static enum status put_identity(struct cli *cli, const char *text)
{
	struct error err = {};
	struct identity who;
	if (identity_parse(text, &who, &err) != 0)
		return refuse_value(&err);
	json_object_update_new(cli->args, json_pack("{s:s, s:s}", "role", identity_role_name(who.role), "name", who.name));
	return STATUS_DONE;
}

static enum status put_value(struct cli *cli, const struct parameter *p, const char *argument, const char *text)
{
	switch (p->type) {
	case VALUE_NONE: json_object_set_new(cli->args, argument, json_true()); return STATUS_DONE;
	case VALUE_WAIT: return STATUS_DONE;
	case VALUE_NUMBER: return cli_put_number(cli, p->name, argument, cli->args);
	case VALUE_LIMIT: return put_limit(cli, p->name, argument, text);
	case VALUE_GROUP: return put_group(cli, text);
	case VALUE_NETWORK: return put_network(cli, text);
	case VALUE_BACKEND: return put_backend(cli, argument, text);
	case VALUE_IDENTITY: return put_identity(cli, text);
	case VALUE_ADDRESS:
	case VALUE_DIP:
	case VALUE_VIP:
	case VALUE_FLOATING_IP: return put_address(cli, p, argument, text);
	case VALUE_MUX:
	case VALUE_HOST:
	case VALUE_NAME:
		if (text_is_name(text) || p->may_be_no_name)
			break;
		if (p->type != VALUE_NAME && p->name[0] == '-') // such an option may be a list
			break;
		cli_complain("%s: a name is 1 to 63 characters from A-Z a-z 0-9 . _ -", cli->command->noun);
		return STATUS_USAGE;
	case VALUE_TEXT:
	case VALUE_TENANT:
	case VALUE_OWN_GROUP:
	case VALUE_NEW_VM:
	case VALUE_RUNNING_VM:
	case VALUE_PLACE:
	case VALUE_CLIENT:
	case VALUE_DESTINATION:
	case VALUE_VIP_PLACE: break;
	}
	if (field_word_advise(argument, text)[0] != '\0') {
		cli_complain("%s: must be %s, got \"%s\"%s", p->name, p->placeholder, text, field_word_advise(argument, text));
		return STATUS_USAGE;
	}
	json_object_set_new(cli->args, argument, cli_word(text));
	return STATUS_DONE;
}

static enum status bind_parameter(struct cli *cli, const struct parameter *p, const char *text)
{
	const struct argument *a =
		operation_argument(operation_lookup(cli->command->operation), PARAMETER_ARGUMENT_TEXT(p));
	if (a == nullptr)
		return STATUS_DONE; // the command's function reads it
	if (!p->is_list || a->type != ARG_JSON)
		return put_value(cli, p, a->name, text);
	cli_put_list(cli->args, a->name, text);
	return STATUS_DONE;
}

enum status binding_read(struct cli *cli, const char *const *operands)
{
	enum status status = STATUS_DONE;
	EACH_PARAMETER (p, cli->command->options)
		if (status == STATUS_DONE && options_has(cli->options, p->name))
			status = bind_parameter(cli, p, options_get(cli->options, p->name));
	EACH_PARAMETER (p, cli->command->operands)
		if (status == STATUS_DONE && *operands != nullptr)
			status = bind_parameter(cli, p, *operands++);
	return status;
}

// ---- outcomes ----

// Reports an error under the name of its option: the field "egress_pps" is the option "--egress-pps", and "groups[1]"
// is "--groups".
enum status cli_report_argument(const struct cli *cli, struct error *err)
{
	char argument[PARAMETER_USAGE_BYTES];
	const bool is_bad_request = error_reason(err) == REASON_BAD_REQUEST;
	EACH_PARAMETER (p, cli->command->options) {
		const size_t n = strlen(parameter_argument(p, argument));
		if (strncmp(err->field, argument, n) != 0)
			continue;
		const bool is_item = err->field[n] == '[' && options_has(cli->options, p->name);
		if (is_item && is_bad_request && p->type == VALUE_OWN_GROUP)
			error_because(err, REASON_BAD_REQUEST,
			              "%s: must be names of the tenant's security groups, like web,ssh, or \"\" for none", p->name);
		else if (is_item || (is_bad_request && err->field[n] == '\0'))
			error_rename_field(err, p->name);
	}
	return cli_report(err);
}

bool cli_clear_groups(struct cli *cli, const struct error *refusal)
{
	const bool is_unknown = refusal->code == ERR_NOT_FOUND && strncmp(refusal->field, "groups", strlen("groups")) == 0;
	const bool lacks_tenant = refusal->code == ERR_INVALID && strcmp(refusal->field, "tenant") == 0;
	if (!(is_unknown || lacks_tenant) || !list_is_none(options_get(cli->options, "--groups")) ||
	    json_array_size(json_object_get(cli->args, "groups")) == 0)
		return false;
	cli_put_list(cli->args, "groups", "");
	return true;
}

enum status cli_conclude(struct cli *cli, struct error *err, json_t **result)
{
	if (err->code != 0 && cli->is_plan && error_reason(err) != REASON_BAD_REQUEST && err->code != ERR_NOT_FOUND)
		change_report_refused_plan(err);
	if (err->code != 0)
		return cli_report_argument(cli, err);
	if (!cli->is_plan)
		return STATUS_DONE;
	return change_report_plan(cli, TAKE(*result));
}

enum status cli_perform(struct cli *cli, const char *operation, json_t **ret_result)
{
	struct api_call call;
	enum status status = cli_try(cli, operation, json_copy(cli->args), &call, ret_result);
	if (status == STATUS_DONE && cli_clear_groups(cli, &call.err))
		status = cli_try(cli, operation, json_copy(cli->args), &call, ret_result);
	return status != STATUS_DONE ? status : cli_conclude(cli, &call.err, ret_result);
}

static enum status perform_change(struct cli *cli)
{
	json_t *result = nullptr;
	const enum status status = cli_perform(cli, cli->command->operation, &result);
	if (result == nullptr)
		return status;
	if (cli->command->outcome != nullptr)
		change_report_name_state(cli, cli->command->outcome, result);
	return change_report(cli, cli->command->noun, result);
}

enum status cli_show(struct cli *cli, const char *operation)
{
	json_auto_t *result = nullptr;
	const enum status status = cli_perform(cli, operation, &result);
	if (result == nullptr)
		return status;
	const bool is_page = operation_argument(operation_lookup(operation), "cursor") != nullptr;
	json_t *shown = is_page ? json_object_get(result, "items") : result;
	if (cli->options->is_json)
		cli_print_json(json_incref(shown));
	else if (cli->command->columns != nullptr)
		table_print_rows(cli->command->columns, json_incref(shown));
	else
		cli->command->print(shown);
	return cli_report_missing(is_page ? (uint32_t)json_get_number(result, "hosts_missing") : 0, "host");
}

enum status cli_report_missing(uint32_t n, const char *noun)
{
	if (n == 0)
		return STATUS_DONE;
	fflush(stdout);
	cli_complain("warning: the counts of %u %s%s are missing", n, noun, n == 1 ? "" : "s");
	return STATUS_UNREACHABLE;
}

enum status binding_run(struct cli *cli)
{
	const struct command *c = cli->command;
	return c->columns != nullptr || c->print != nullptr ? cli_show(cli, c->operation) : perform_change(cli);
}
