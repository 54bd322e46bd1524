// anantactl dip ...
#include <string.h>

#include "common/base/scope.h"
#include "manager/clients/api/addresses/addresses.h"
#include "manager/clients/cli/addresses/drain_commands.h"
#include "manager/clients/cli/addresses/node_call.h"
#include "manager/clients/cli/addresses/dip_view.h"
#include "manager/clients/cli/shell/shared_rows.h"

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
	// Scripts take each item for an attachment.
	const struct address_sink json = { print_item, &n, .wants_policy = true,
		                               .wants_stopped = options_has(cli->options, "--all") };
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

static enum status show_dip(struct cli *cli, const char *operand)
{
	json_auto_t *result = nullptr;
	const enum status status = cli_perform(cli, "address.show", &result);
	if (status != STATUS_DONE)
		return status;
	if (strcmp(json_get_text(result, "state"), "stopped") != 0)
		json_object_del(result, "state");
	node_keep_fields(result,
	                 "dip vm host state between claimed_by tenant groups firewall egress_pps egress_bps refused");
	if (cli->options->is_json)
		cli_print_json(TAKE(result));
	else
		dip_view_print(result);
	return STATUS_DONE;
}

// clang-format off
#define OPERAND_SHARED OPERAND("DIP", VALUE_ADDRESS, .argument = "dip", .completion = OFFER_DIP)
#define OPERAND_DIP OPERAND("DIP", VALUE_DIP, .argument = "dip", .completion = OFFER_DIP)

const struct command dip_commands[] = {
	{ "dip", "list", READS, TOPIC_SERVERS, "list the DIPs with their hosts, connections, VIPs and health", "dip list",
	  .run = list_dips,
	  OPTIONS(FLAG("--all", "include stopped VMs in JSON, too")) },
	{ "dip", "show", READS, TOPIC_SERVERS, "show a DIP's tenant, security groups, limits and recently refused packets",
	  "dip show 10.1.1.11", .operation = "address.show", .run = show_dip, OPERANDS(OPERAND_DIP) },
	{ "dip", "set", CHANGES, TOPIC_SERVERS, "change the tenant, security groups or egress limits of a DIP's NIC",
	  "dip set 10.1.1.11 --tenant shop --groups web,ssh", .operation = "address.set", OPERANDS(OPERAND_DIP),
	  OPTIONS(OPTION_WAIT,
	          OPTION("--tenant", "NAME", VALUE_TEXT, "the DIP's tenant", .presence = ONE_OF, .on_empty = EMPTY_CLEARS),
	          OPTION("--groups", "NAME,...", VALUE_OWN_GROUP, "the DIP's security groups, or \"\" for none",
	                 .presence = ONE_OF, .is_list = true, .on_empty = EMPTY_CLEARS),
	          OPTION_FIREWALL(ONE_OF),
	          OPTION("--egress-pps", "N", VALUE_NUMBER,
	                 "packets a second that the DIP may send. 0: the site's limit", .presence = ONE_OF),
	          OPTION("--egress-bps", "N", VALUE_NUMBER,
	                 "bits a second that the DIP may send, like 1.5G. 0: the site's limit", .presence = ONE_OF),
	          OPTION_DRY_RUN) },
	{ "dip", "share", CHANGES, TOPIC_SERVERS,
	  "let up to four VMs claim one address, as keepalived does, or replace that list",
	  "dip share 10.1.1.100 --between db1,db2", .operation = "address.share", OPERANDS(OPERAND_SHARED),
	  OPTIONS(OPTION_WAIT,
	          OPTION("--between", "VM,...", VALUE_TEXT,
	                 "the VMs that may claim the address, by their names or their own addresses", .presence = REQUIRED,
	                 .is_list = true, .completion = OFFER_VM),
	          OPTION_DRY_RUN) },
	{ "dip", "unshare", CHANGES, TOPIC_SERVERS, "delete a shared address", "dip unshare 10.1.1.100",
	  .operation = "address.unshare", OPERANDS(OPERAND_SHARED), OPTIONS(OPTION_WAIT, OPTION_DRY_RUN) },
	{ "dip", "drain", CHANGES, TOPIC_SERVERS, "stop sending new connections to a backend", "dip drain 10.1.1.11 --wait",
	  .operation = "address.drain", .run = drain_dip, OPERANDS(OPERAND_DIP),
	  OPTIONS(OPTION_VIP,
	          OPTION("--wait", "SECONDS", VALUE_WAIT, "wait until no connection is left"),
	          FLAG("--close", "when --wait ends, close the remaining connections, and forget the clients' affinity"),
	          OPTION_DRY_RUN) },
	{ "dip", "undrain", CHANGES, TOPIC_SERVERS, "send new connections to a drained backend again",
	  "dip undrain 10.1.1.11", .operation = "address.undrain", .run = undrain_dip, OPERANDS(OPERAND_DIP),
	  OPTIONS(OPTION_VIP, OPTION_WAIT, OPTION_DRY_RUN) },
	{ 0 },
};
// clang-format on
