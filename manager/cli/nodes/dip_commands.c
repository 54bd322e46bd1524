// anantactl dip ...
#include <string.h>

#include "manager/api/addresses/addresses.h"
#include "manager/cli/nodes/drain_commands.h"
#include "manager/cli/nodes/node_call.h"
#include "manager/cli/views/dip_view.h"

static void print_item(json_t *item, void *user)
{
	uint32_t *n = user;
	json_object_del(item, "health_text");
	cli_print_item(item, (*n)++, 0);
}

static void add_row(json_t *item, void *table)
{
	dip_view_add_row(table, item);
	json_decref(item);
}

static enum status list_dips(struct cli *cli, const char *operand)
{
	const enum status status = cli_connect(cli);
	if (status != STATUS_DONE)
		return status;
	uint32_t n = 0;
	struct table *t = dip_view_create_table();
	struct api_call call = { .client = cli->client };
	// Scripts of 0.2.0 take each item for an attachment.
	const struct address_sink json = { print_item, &n, .wants_policy = true,
		                               .wants_stopped = options_has(cli->options, OPTION_ALL) };
	const struct address_sink text = { add_row, t, .wants_stopped = true };
	const int code = addresses_list_all(&call, cli->options->is_json ? &json : &text);
	api_call_clear(&call);
	if (code == 0 && cli->options->is_json) {
		cli_end_items(n, 0);
		putchar('\n');
	} else if (code == 0) {
		table_print(t, stdout);
	}
	table_destroy(t);
	return code == 0 ? STATUS_DONE : cli_report(&call.err);
}

static enum status call_for_dip(struct cli *cli, const char *operation, const char *operand, json_t **ret_result)
{
	json_t *args = json_object();
	enum status status = node_put_addr(args, "dip", "DIP", operand);
	node_put_list(args, "between", options_get(cli->options, OPTION_BETWEEN));
	if (status == STATUS_DONE)
		status = node_put_policy(cli, args);
	if (status == STATUS_DONE)
		status = node_call(cli, operation, args, ret_result);
	json_decref(args);
	return status;
}

static enum status show_dip(struct cli *cli, const char *operand)
{
	json_t *result = NULL;
	const enum status status = call_for_dip(cli, "address.show", operand, &result);
	if (status != STATUS_DONE)
		return status;
	if (strcmp(json_get_text(result, "state"), "stopped") != 0)
		json_object_del(result, "state");
	node_keep_fields(result, "dip vm host state between claimed_by tenant groups egress_pps egress_bps refused");
	if (cli->options->is_json)
		cli_print_json(json_incref(result));
	else
		dip_view_print(result);
	json_decref(result);
	return STATUS_DONE;
}

static enum status change_dip(struct cli *cli, const char *operation, const char *operand)
{
	json_t *result = NULL;
	const enum status status = call_for_dip(cli, operation, operand, &result);
	return status != STATUS_DONE ? status : change_report(cli, "dip", result);
}

static enum status set_dip(struct cli *cli, const char *operand)
{
	if (!options_has(cli->options, POLICY_OPTIONS)) {
		cli_complain("dip set: needs --tenant, --groups, --egress-pps or --egress-bps");
		return STATUS_USAGE;
	}
	return change_dip(cli, "address.set", operand);
}

static enum status share_dip(struct cli *cli, const char *operand)
{
	return change_dip(cli, "address.share", operand);
}

static enum status unshare_dip(struct cli *cli, const char *operand)
{
	return change_dip(cli, "address.unshare", operand);
}

const struct command dip_commands[] = {
	{ "dip", "list", NULL, 0, OPTION_ALL, "list the DIPs with their hosts, connections, VIPs and health", "dip list",
	  list_dips },
	{ "dip", "show", "DIP", 0, 0, "show a DIP's tenant, security groups, limits and recently refused packets",
	  "dip show 10.1.1.11", show_dip },
	{ "dip", "set", "DIP", 0, POLICY_OPTIONS | OPTION_WAIT, "change a DIP's tenant, security groups or egress limits",
	  "dip set 10.1.1.11 --tenant shop --groups web,ssh", set_dip },
	{ "dip", "share", "DIP", OPTION_BETWEEN, OPTION_WAIT,
	  "let up to four VMs claim one address, as keepalived does, or replace that list",
	  "dip share 10.1.1.100 --between db1,db2", share_dip },
	{ "dip", "unshare", "DIP", 0, OPTION_WAIT, "delete a shared address", "dip unshare 10.1.1.100", unshare_dip },
	{ "dip", "drain", "DIP", 0, OPTION_VIP | OPTION_WAIT, "stop sending new connections to a DIP",
	  "dip drain 10.1.1.11 --wait", drain_dip },
	{ "dip", "undrain", "DIP", 0, OPTION_VIP, "send new connections to a drained DIP again", "dip undrain 10.1.1.11",
	  undrain_dip },
	{ 0 },
};
