// anantactl mux ... and host ...
#include <string.h>

#include "manager/clients/cli/addresses/drain_commands.h"
#include "manager/clients/cli/addresses/vm_commands.h"
#include "manager/clients/cli/shell/binding.h"
#include "manager/clients/cli/shell/page_walk.h"
#include "manager/clients/cli/nodes/node_view.h"
#include "manager/clients/cli/shell/shared_rows.h"

static void print_item(json_t *item, void *user)
{
	uint32_t *n = user;
	cli_print_item(json_incref(item), (*n)++, 0);
}

static void add_row(json_t *item, void *table)
{
	node_view_add_row(table, item);
}

static enum status list_nodes(struct cli *cli, const char *operand)
{
	const bool is_json = cli->options->is_json;
	const char *operation = cli->command->operation;
	struct table *t = table_create(cli->command->columns);
	uint32_t n = 0;
	json_t *args = json_copy(cli->args);
	if (is_json)
		json_object_set_new(args, "counters", json_string("all"));
	const enum status status =
		is_json ? cli_walk(cli, operation, args, print_item, &n) : cli_walk(cli, operation, args, add_row, t);
	if (status == STATUS_DONE && is_json) {
		cli_end_items(n, 0);
		putchar('\n');
	} else if (status == STATUS_DONE) {
		table_print(t, stdout);
	}
	table_destroy(t);
	return status;
}

static enum status show_node(struct cli *cli, const char *name)
{
	json_object_set_new(cli->args, "counters", json_string("all"));
	return binding_run(cli);
}

static enum status edit_prefixes(struct cli *cli, const char *action)
{
	if (strcmp(action, "add") != 0 && strcmp(action, "remove") != 0) {
		cli_complain("host prefix: the action must be add or remove, not \"%s\"", cli_shown(action));
		return STATUS_USAGE;
	}
	json_object_set_new(cli->args, action, json_string(cli->options->operands[4]));
	return binding_run(cli);
}

// clang-format off
#define OPERAND_HOST OPERAND("HOST", VALUE_HOST, .argument = "name", .may_be_no_name = true)
#define OPERAND_HOST_NAME OPERAND("NAME", VALUE_HOST, .argument = "name")
#define OPERAND_MUX OPERAND("NAME", VALUE_MUX, .argument = "name")

const struct command mux_commands[] = {
	{ "mux", "list", READS, TOPIC_SERVERS, "list the muxes, with their state and packets", "mux list",
	  .operation = "mux.list", .run = list_nodes, .reads_copy = true,
	  .columns = "NAME ADDRESS STATE <VERSION <LAG <PACKETS <DROPS BGP" },
	{ "mux", "show", READS, TOPIC_SERVERS, "show a mux with all its counters", "mux show mux1", .operation = "mux.show",
	  .run = show_node, .print = node_view_print, .reads_copy = true,
	  OPERANDS(OPERAND_MUX) },
	{ "mux", "drain", CHANGES, TOPIC_SERVERS, "shift a mux's traffic to the other muxes, then withdraw its routes",
	  "mux drain mux1 --wait", .operation = "mux.drain", .run = drain_mux, OPERANDS(OPERAND_MUX),
	  OPTIONS(OPTION("--wait", "SECONDS", VALUE_WAIT, "wait until no more packets arrive"),
	          OPTION_DRY_RUN) },
	{ "mux", "undrain", CHANGES, TOPIC_SERVERS, "let a drained mux announce its routes again", "mux undrain mux1",
	  .operation = "mux.undrain", OPERANDS(OPERAND_MUX), OPTIONS(OPTION_WAIT, OPTION_DRY_RUN) },
	{ "mux", "set", CHANGES, TOPIC_SERVERS, "change the address that a mux may subscribe with",
	  "mux set mux1 --address 10.0.0.31,2001:db8:f::31", .operation = "mux.set", OPERANDS(OPERAND_MUX),
	  OPTIONS(OPTION("--address", "ADDRESS[,ADDRESS]", VALUE_TEXT, "the address with which the node may connect",
	                 .presence = REQUIRED, .is_list = true, .argument = "addresses"),
	          OPTION_WAIT, OPTION_DRY_RUN) },
	{ "mux", "remove", CHANGES, TOPIC_SERVERS, "remove a decommissioned mux, and lock it out", "mux remove mux1",
	  .operation = "mux.remove", OPERANDS(OPERAND_MUX), OPTIONS(OPTION_WAIT, OPTION_DRY_RUN) },
	{ 0 },
};

const struct command host_commands[] = {
	{ "host", "list", READS, TOPIC_SERVERS, "list the hosts, with their state, DIPs, flows and packets", "host list",
	  .operation = "host.list", .run = list_nodes, .reads_copy = true,
	  .columns = "NAME ADDRESS STATE <VERSION <VMS <FLOWS <PACKETS <DROPS REACH" },
	{ "host", "show", READS, TOPIC_SERVERS, "show a host with all its agent's counters", "host show host1",
	  .operation = "host.show", .run = show_node, .print = node_view_print, .reads_copy = true,
	  OPERANDS(OPERAND_HOST_NAME) },
	{ "host", "set", CHANGES, TOPIC_SERVERS,
	  "change a host's rights, address or outside address. The value \"none\" clears an option",
	  "host set host1 --prefixes 10.1.1.0/24,2001:db8:1:1::/64", .operation = "host.set", OPERANDS(OPERAND_HOST_NAME),
	  OPTIONS(OPTION("--prefixes", "PREFIX,...", VALUE_TEXT,
	                 "the DIPs and via addresses that the host may attach itself. Without any, only operators and "
	                 "placers can", .presence = ONE_OF, .is_list = true, .on_empty = EMPTY_CLEARS),
	          OPTION("--tenants", "NAME,...", VALUE_TENANT,
	                 "the tenants that the host may name for its DIPs, and whose VMs it may take from other hosts",
	                 .presence = ONE_OF, .is_list = true, .on_empty = EMPTY_CLEARS),
	          OPTION("--address", "ADDRESS[,ADDRESS]", VALUE_TEXT, "the address with which the node may connect",
	                 .presence = ONE_OF, .is_list = true, .argument = "addresses"),
	          OPTION("--max-dips", "N", VALUE_LIMIT,
	                 "the maximum number of DIPs on a host, however they are attached. Stopped VMs and prepared "
	                 "moves count", .presence = ONE_OF),
	          OPTION("--outside", "ADDRESS[,ADDRESS]", VALUE_TEXT,
	                 "the source address for outbound connections of DIPs without SNAT", .presence = ONE_OF,
	                 .is_list = true, .on_empty = EMPTY_CLEARS),
	          OPTION("--outside-ports", "N", VALUE_NUMBER, "the ports of that address for each DIP: 1024 by default",
	                 .presence = ONE_OF),
	          OPTION_WAIT, OPTION_DRY_RUN) },
	{ "host", "prefix", CHANGES, TOPIC_SERVERS,
	  "give a running host a further prefix for its VMs, or take it back; ACTION is add or remove",
	  "host prefix add host1 10.1.3.0/24", .operation = "host.prefixes", .run = edit_prefixes,
	  OPERANDS(OPERAND("ACTION", VALUE_TEXT, .words = "add|remove"), OPERAND_HOST, OPERAND("PREFIX", VALUE_TEXT)),
	  OPTIONS(OPTION_WAIT, OPTION_DRY_RUN) },
	{ "host", "remove", CHANGES, TOPIC_SERVERS, "remove a decommissioned host, and lock it out", "host remove host1",
	  .operation = "host.remove", OPERANDS(OPERAND_HOST_NAME), OPTIONS(OPTION_WAIT, OPTION_DRY_RUN) },
	{ "host", "attach", CHANGES, TOPIC_SERVERS, "attach a VM to a host, or change its attachment",
	  "host attach host1 --name vm1-1 --dip 10.1.1.11 --interface vm1 --mac 02:a0:05:01:01:00",
	  .operation = "attachment.put", .run = attach_vm, OPERANDS(OPERAND_VM_HOST),
	  OPTIONS(OPTION("--name", "VM", VALUE_NEW_VM, "the VM's name", .presence = REQUIRED, .argument = "vm"),
	          OPTION_DIP, OPTION_INTERFACE, OPTION_MAC, OPTION_AGENT_SOCKET, OPTION_WAIT,
	          OPTION_DIP_TENANT, OPTION_VIA, OPTION_VHOST_USER, OPTION_GROUPS, OPTION_EGRESS_PPS, OPTION_EGRESS_BPS,
	          OPTION_FIREWALL(OPTIONAL), OPTION_MEMBER_ADDRESS, OPTION_DHCP_DNS, OPTION_DHCP_GATEWAY,
	          FLAG("--incoming", "prepare a live migration. The DIP moves with the VM's first frame on this host"),
	          FLAG("--take-interface", "with --incoming, mark other VMs at this interface as stopped"),
	          OPTION_NETWORK, OPTION_DRY_RUN) },
	{ "host", "detach", CHANGES, TOPIC_SERVERS,
	  "delete a VM's address with its tenant and security groups, or cancel its move to this host",
	  "host detach host1 --dip 10.1.1.11", .operation = "address.delete", .run = detach_vm, OPERANDS(OPERAND_VM_HOST),
	  OPTIONS(OPTION("--dip", "ADDRESS", VALUE_DIP, "the VM's IP address", .presence = REQUIRED,
	                 .completion = OFFER_DIP),
	          OPTION_AGENT_SOCKET, OPTION_WAIT, OPTION_DRY_RUN) },
	{ "host", "drain", CHANGES, TOPIC_SERVERS,
	  "send no new connections to a host's backends, including those that arrive later", "host drain host1 --wait",
	  .operation = "host.drain", .run = drain_host, OPERANDS(OPERAND_HOST),
	  OPTIONS(OPTION("--wait", "SECONDS", VALUE_WAIT, "wait until no connection is left"),
	          OPTION_DRY_RUN) },
	{ "host", "undrain", CHANGES, TOPIC_SERVERS,
	  "end a host's drain or evacuation. Backends that were drained by hand stay drained", "host undrain host1",
	  .operation = "host.undrain", OPERANDS(OPERAND_HOST), OPTIONS(OPTION_WAIT, OPTION_DRY_RUN) },
	{ "host", "evacuate", CHANGES, TOPIC_SERVERS, "drain a host's VMs until they have moved",
	  "host evacuate host1 --wait", .operation = "host.drain", .run = evacuate_host, OPERANDS(OPERAND_HOST),
	  OPTIONS(OPTION("--wait", "SECONDS", VALUE_WAIT, "wait until no VM is left"),
	          OPTION_DRY_RUN) },
	{ 0 },
};
// clang-format on
