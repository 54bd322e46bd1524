#include "manager/clients/cli/addresses/vm_commands.h"

#include <inttypes.h>
#include <stdcountof.h>
#include <string.h>

#include "manager/clients/cli/shell/member_names.h"
#include "manager/clients/cli/shell/page_walk.h"
#include "manager/clients/cli/shell/typed_names.h"
#include "manager/clients/cli/addresses/agent_socket.h"
#include "manager/clients/cli/addresses/dip_view.h"
#include "manager/clients/cli/addresses/node_call.h"
#include "manager/clients/cli/addresses/vm_sync_command.h"
#include "manager/clients/cli/shell/polling.h"
#include "manager/clients/cli/shell/shared_rows.h"

static const struct step {
	const char *command;
	const char *vm; // where the command line has the VM's name
	const char *operation;
	const char *member_operation; // with --network
	const char *vm_operation; // with neither that nor --dip
	const char *what;
} steps[] = {
	[MOVE_NONE] = { "host attach", "--name", "attachment.put", "member.put", "vm.put", "attached on" },
	[MOVE_PREPARE] = { "host attach", "--name", "move.prepare", "member.prepare", "vm.prepare", "expected on" },
	[MOVE_START] = { "vm start", "VM", "attachment.put", "member.put", "vm.put", "attached on" },
	[MOVE_STOP] = { "vm stop", "VM", "attachment.delete", "member.stop", "vm.stop", "stopped on" },
};

// ---- arguments ----

static enum status put_name(json_t *args, const char *name, const char *what, const char *text)
{
	if (text_is_name(text) && json_object_set_new(args, name, json_string(text)) == 0)
		return STATUS_DONE;
	cli_complain("%s: \"%.80s\" is not 1 to %d characters from A-Z a-z 0-9 . _ -", what, text, NAME_BYTES - 1);
	return STATUS_USAGE;
}

// An agent knows its own name, so with --agent-socket the host may be ".".
static enum status put_host(const struct options *o, const char *host, json_t *args)
{
	const bool is_own = strcmp(host, ".") == 0 && options_has(o, "--agent-socket");
	return is_own ? STATUS_DONE : put_name(args, "host", "HOST", host);
}

static enum status put_interface(const struct options *o, const char *command, json_t *args)
{
	const char *path = options_get(o, "--vhost-user");
	if ((path != nullptr) == options_has(o, "--interface")) {
		cli_complain("%s: needs either --interface NAME or --vhost-user PATH", command);
		return STATUS_USAGE;
	}
	if (path == nullptr)
		return put_name(args, "interface", "--interface", options_get(o, "--interface"));
	if (text_is_path(path) && strlen(path) < NAME_BYTES &&
	    json_object_set_new(args, "interface", json_string(path)) == 0)
		return STATUS_DONE;
	cli_complain("--vhost-user: \"%.80s\" is not an absolute path of up to %d characters from A-Z a-z 0-9 . _ - /, "
	             "without //, . and ..",
	             path, NAME_BYTES - 1);
	return STATUS_USAGE;
}

static enum status check_address_options(const struct options *o, enum move_step step)
{
	const bool is_member = options_has(o, "--network");
	const char *problem = nullptr;
	if (!options_has_any(o, "--dip", "--network") && options_has(o, "--via"))
		problem = "--via needs --dip";
	else if (is_member && options_has(o, "--dip"))
		problem = "--dip cannot be combined with --network; --address chooses an address of the network";
	else if (!is_member && options_has(o, "--address"))
		problem = "--address needs --network; outside a private network, use --dip";
	else if (!is_member && step == MOVE_STOP && options_has(o, "--tenant"))
		problem = "--tenant needs --network";
	else if (is_member && options_has_any(o, "--via", "--dns", "--gateway"))
		problem = "--via, --dns and --gateway cannot be combined with --network, which sets the DHCP options itself";
	if (problem != nullptr)
		cli_complain("%s: %s", steps[step].command, problem);
	return problem != nullptr ? STATUS_USAGE : STATUS_DONE;
}

static enum status put_network(struct cli *cli, json_t *args)
{
	struct network_name n;
	struct ip_addr addr;
	const char *address = options_get(cli->options, "--address");
	if (address != nullptr && cli_parse_addr("--address", address, &addr) != STATUS_DONE)
		return STATUS_USAGE;
	if (address != nullptr)
		json_object_set_new(args, "address", json_from_addr(&addr));
	const enum status status = typed_names_find_network(cli, options_get(cli->options, "--network"), &n);
	if (status != STATUS_DONE)
		return status;
	json_object_update_new(args, json_pack("{s:s, s:s}", "network", n.name, "tenant", n.tenant));
	return STATUS_DONE;
}

static enum status put_options(const struct cli *cli, enum move_step step, json_t *args)
{
	const struct options *o = cli->options;
	if (step != MOVE_STOP && put_interface(o, steps[step].command, args) != STATUS_DONE)
		return STATUS_USAGE;
	const bool sets_tenant = options_has(o, "--tenant") && !options_has(o, "--network");
	const bool sets_more =
		options_has_any(o, "--groups", "--firewall", "--egress-pps", "--egress-bps", "--via", "--dns", "--gateway");
	if (step == MOVE_PREPARE && (sets_tenant || sets_more)) {
		cli_complain("--incoming: a VM keeps its tenant, security groups, limits, via and DHCP options when it moves; "
		             "leave them out");
		return STATUS_USAGE;
	}
	if (step == MOVE_NONE)
		json_object_set_new(args, "replace", json_true());
	return STATUS_DONE;
}

// ---- attaching and detaching ----

// Prints a text like "vm db1 attached on host host1 with 10.0.0.2 and fd12::2".
static void print_member(const json_t *result)
{
	const json_t *addresses = json_object_get(result, "addresses");
	printf("vm %s %s host %s", json_get_text(result, "vm"), json_get_text(result, "result"),
	       json_get_text(result, "host"));
	for (size_t i = 0; i < json_array_size(addresses); i++)
		printf(" %s %s", i == 0 ? "with" : "and", json_string_value(json_array_get(addresses, i)));
	putchar(' ');
}

static void print_result(const char *what, const json_t *result)
{
	const uint64_t version = json_get_number(result, "version");
	if (json_object_get(result, "addresses") != nullptr)
		print_member(result);
	else
		printf("dip %s %s host %s ", member_name_of_field(result, "dip"), what, json_get_text(result, "host"));
	if (version == 0)
		puts("(the managers have not been told yet)");
	else
		printf("(version %" PRIu64 ")\n", version);
}

// Frees the result.
static enum status report_attachment(struct cli *cli, const char *what, json_t *result)
{
	print_warnings(json_object_get(result, "warnings"));
	change_report_name_state(cli, what, result);
	if (!cli->options->is_json) {
		print_result(what, result);
		json_object_del(result, "warnings");
	}
	node_keep_fields(result,
	                 "dip vm address addresses network tenant host result unchanged version vips schema warnings");
	if (!options_has(cli->options, "--agent-socket"))
		return change_report_end(cli, result);
	if (cli->options->is_json)
		cli_print_json(result);
	else
		json_decref(result);
	return STATUS_DONE;
}

static int ask_ready(struct cli *cli, const json_t *args, uint64_t version, struct error *err)
{
	struct api_call call;
	json_auto_t *move = nullptr;
	if (options_has(cli->options, "--agent-socket"))
		return agent_socket_ask_ready(cli, json_get_text(args, "interface"), version, err);
	json_t *which = json_pack("{s:s, s:I}", "dip", json_get_text(args, "dip"), "version", (json_int_t)version);
	if (cli_try(cli, "move.show", which, &call, &move) == STATUS_DONE && json_given(move, "obstacle") != nullptr)
		error_set(&call.err, ERR_UNAVAILABLE, "%s", json_get_text(move, "obstacle"));
	*err = call.err;
	return err->code;
}

static enum status wait_until_ready(struct cli *cli, const json_t *args, uint64_t version)
{
	struct error err = {};
	struct polling polling = move_polling_begin(cli->options);
	while (ask_ready(cli, args, version, &err) != 0)
		if (!polling_pause(&polling)) {
			cli_complain(
				"VM %s would lose connections: %s. The move stays prepared until `host detach` at the new host",
				json_get_text(args, "vm"), member_names_in(err.text));
			return STATUS_UNREACHABLE;
		}
	return STATUS_DONE;
}

static enum status report_agent_failure(const struct cli *cli, struct error *err)
{
	error_prefix(err, "agent at %s: ", options_get(cli->options, "--agent-socket"));
	return cli_report(err);
}

// The arguments are read here in any case, so that their faults are reported before those of the connection.
static enum status send_step(struct cli *cli, enum move_step step, json_t *args, json_t **ret_result)
{
	const char *socket = options_get(cli->options, "--agent-socket");
	struct api_call call;
	enum status status = STATUS_DONE;
	bool is_read;
	do {
		struct attachment a;
		call = (struct api_call){};
		is_read = attachment_read(args, step, &a, &call.err) == 0;
		if (is_read && socket != nullptr)
			status = agent_socket_send(cli, args, &a, ret_result, &call.err);
		attachment_fini(&a);
	} while (cli_clear_groups(cli, &call.err));
	if (!is_read) {
		api_bad_request(&call);
		return cli_report_argument(cli, &call.err);
	}
	const char *plain = options_has(cli->options, "--dip") ? steps[step].operation : steps[step].vm_operation;
	if (socket == nullptr)
		return cli_perform(cli, options_has(cli->options, "--network") ? steps[step].member_operation : plain,
		                   ret_result);
	return call.err.code != 0 ? report_agent_failure(cli, &call.err) : status;
}

static enum status take_step(struct cli *cli, enum move_step step, const char *host, const char *vm)
{
	json_t *args = cli->args;
	json_t *result = nullptr;
	if (check_address_options(cli->options, step) != STATUS_DONE)
		return STATUS_USAGE;
	if (put_host(cli->options, host, args) != STATUS_DONE)
		return STATUS_USAGE;
	if (put_name(args, "vm", steps[step].vm, vm) != STATUS_DONE)
		return STATUS_USAGE;
	if (put_options(cli, step, args) != STATUS_DONE)
		return STATUS_USAGE;
	enum status status = options_has(cli->options, "--network") ? put_network(cli, args) : STATUS_DONE;
	if (status != STATUS_DONE)
		return status;

	status = send_step(cli, step, args, &result);
	if (result == nullptr)
		return status;
	const uint64_t version = json_get_number(result, "version");
	const char *address = json_string_value(json_array_get(json_object_get(result, "addresses"), 0));
	// For the wait: all addresses of an interface become ready together.
	if (address != nullptr && json_given(args, "network") != nullptr)
		json_object_set_new(
			args, "dip",
			json_sprintf("%s%%%s@%s", address, json_get_text(args, "network"), json_get_text(args, "tenant")));
	else if (address != nullptr)
		json_object_set_new(args, "dip", json_string(address));
	status = report_attachment(cli, steps[step].what, result);
	if (status == STATUS_DONE && step == MOVE_PREPARE && options_has(cli->options, "--wait"))
		status = wait_until_ready(cli, args, version);
	return status;
}

enum status attach_vm(struct cli *cli, const char *host)
{
	return take_step(cli, options_has(cli->options, "--incoming") ? MOVE_PREPARE : MOVE_NONE, host,
	                 options_get(cli->options, "--name"));
}

static bool lacks_socket(const struct options *o, const char *option)
{
	if (!options_has(o, option) || options_has(o, "--agent-socket"))
		return false;
	cli_complain("%s: needs --agent-socket", option);
	return true;
}

static enum status start_vm(struct cli *cli, const char *vm)
{
	if (lacks_socket(cli->options, "--may-defer") || lacks_socket(cli->options, "--clear-omitted"))
		return STATUS_USAGE;
	return take_step(cli, MOVE_START, cli->options->operands[3], vm);
}

// Runs an operation on all addresses of a VM.
static enum status change_whole_vm(struct cli *cli, const char *operation, const char *what)
{
	json_t *result = nullptr;
	const enum status status = cli_perform(cli, operation, &result);
	if (result == nullptr)
		return status;
	change_report_name_state(cli, what, result);
	const json_t *dips = json_object_get(result, "dips");
	if (!cli->options->is_json) {
		printf("vm %s %s on host %s", json_get_text(result, "vm"), what, json_get_text(result, "host"));
		for (size_t i = 0; i < json_array_size(dips); i++)
			printf(" %s %s", i == 0 ? "with" : "and", member_name_of(json_string_value(json_array_get(dips, i))));
		printf(" (version %" PRIu64 ")\n", json_get_number(result, "version"));
	}
	return change_report_end(cli, result);
}

static enum status stop_vm(struct cli *cli, const char *vm)
{
	const struct options *o = cli->options;
	if (lacks_socket(o, "--free"))
		return STATUS_USAGE;
	if (options_has_any(o, "--dip", "--network", "--agent-socket"))
		return take_step(cli, MOVE_STOP, o->operands[3], vm);
	if (check_address_options(o, MOVE_STOP) != STATUS_DONE || put_host(o, o->operands[3], cli->args) != STATUS_DONE)
		return STATUS_USAGE;
	json_object_set_new(cli->args, "vm", cli_word(vm));
	return change_whole_vm(cli, steps[MOVE_STOP].vm_operation, "stopped");
}

static enum status delete_vm(struct cli *cli, const char *vm)
{
	return change_whole_vm(cli, "vm.delete", "deleted");
}

enum status detach_vm(struct cli *cli, const char *host)
{
	json_t *args = cli->args;
	struct error refusal = {};
	json_t *result = nullptr;
	if (put_host(cli->options, host, args) != STATUS_DONE)
		return STATUS_USAGE;
	struct attachment delete = {
		1, { { .key = { .kind = OBJECT_DIP, .addr = json_get_addr(args, "dip") }, .is_delete = true } }
	};
	enum status status = options_has(cli->options, "--agent-socket")
	                         ? agent_socket_send(cli, args, &delete, &result, &refusal)
	                         : cli_perform(cli, "address.delete", &result);
	if (refusal.code != 0)
		status = report_agent_failure(cli, &refusal);
	if (result == nullptr)
		return status;
	node_print_warnings(result);
	return report_attachment(cli, "detached from", result);
}

static enum status move_vm(struct cli *cli, const char *vm)
{
	struct api_call call;
	json_t *result = nullptr;
	enum status status = put_interface(cli->options, "vm move", cli->args);
	if (status != STATUS_DONE)
		return status;
	if (options_has(cli->options, "--network")) {
		struct network_name n;
		status = typed_names_find_network(cli, options_get(cli->options, "--network"), &n);
		if (status != STATUS_DONE)
			return status;
		json_object_set_new(cli->args, "network", json_sprintf("%s@%s", n.name, n.tenant));
	}
	status = cli_try(cli, "move.cold", json_copy(cli->args), &call, &result);
	if (status != STATUS_DONE)
		return status;
	if (strcmp(call.err.field, "vm") == 0)
		error_rename_field(&call.err, "vm move");
	status = cli_conclude(cli, &call.err, &result);
	if (result == nullptr)
		return status;
	change_report_name_state(cli, "moved", result);
	if (!cli->options->is_json)
		printf("vm %s is on host %s (version %" PRIu64 ")\n", json_get_text(result, "vm"),
		       json_get_text(cli->args, "host"), json_get_number(result, "version"));
	json_object_del(result, "result");
	return change_report_end(cli, result);
}

// ---- listing ----

// Adds an address to its VM in `user`, an object. A VM has the state of its first address that is not simply attached.
static void add_address_to_vm(json_t *address, void *user)
{
	char key[3 * NAME_BYTES];
	if (json_get_flag(address, "server") || json_given(address, "between") != nullptr)
		return;
	text_format(key, sizeof key, "%s %s %s", json_get_text(address, "tenant"), json_get_text(address, "vm"),
	            json_get_text(address, "host"));
	if (json_object_get(user, key) == nullptr)
		json_object_set_new(user, key,
		                    json_pack("{s:O, s:O, s:O, s:[], s:s}", "vm", json_object_get(address, "vm"), "tenant",
		                              json_object_get(address, "tenant"), "host", json_object_get(address, "host"),
		                              "addresses", "state", "attached"));
	json_t *vm = json_object_get(user, key);
	json_array_append_new(json_object_get(vm, "addresses"), json_string(member_name_of_field(address, "dip")));
	if (strcmp(json_get_text(address, "firewall"), "open") == 0)
		json_object_set(vm, "firewall", json_object_get(address, "firewall"));
	if (strcmp(json_get_text(vm, "state"), "attached") == 0)
		json_object_set(vm, "state", json_object_get(address, "state"));
}

static enum status list_vms(struct cli *cli, const char *operand)
{
	json_auto_t *by_key = json_object();
	json_t *filters = json_pack("{s:o, s:o}", "tenant", cli_word(options_get(cli->options, "--tenant")), "host",
	                            cli_word(options_get(cli->options, "--host")));
	const enum status status = cli_walk(cli, "address.list", filters, add_address_to_vm, by_key);
	if (status != STATUS_DONE)
		return status;
	json_t *vms = json_array();
	for (void *at = json_object_iter(by_key); at != nullptr; at = json_object_iter_next(by_key, at))
		json_array_append(vms, json_object_iter_value(at));
	cli_print_rows(cli, "VM TENANT HOST ADDRESSES STATE ?FIREWALL", vms);
	return STATUS_DONE;
}

static void print_vm(const json_t *vm)
{
	static const char *const fields[] = { "vm", "tenant", "host", "state", "orchestrator", "id" };
	for (size_t i = 0; i < countof(fields); i++)
		if (json_given(vm, fields[i]) != nullptr)
			printf("%-13s %s\n", fields[i], json_get_text(vm, fields[i]));
	putchar('\n');
	struct table *t = table_create("@DIP ?@VIA HOST INTERFACE MAC STATE ?GROUPS ?FIREWALL VIPS ~HEALTH=health_text");
	json_auto_t *addresses = json_deep_copy(json_object_get(vm, "addresses"));
	for (size_t i = 0; i < json_array_size(addresses); i++)
		dip_view_add_row(t, json_array_get(addresses, i));
	table_print(t, stdout);
	table_destroy(t);
}

// clang-format off
#define OPERAND_ANY_VM OPERAND("VM", VALUE_PLACE, .argument = "vm", .completion = OFFER_VM)

const struct command vm_commands[] = {
	{ "vm", "list", READS, TOPIC_VMS, "list the VMs with their tenants, hosts, addresses and states", "vm list",
	  .run = list_vms,
	  OPTIONS(OPTION("--tenant", "NAME", VALUE_TEXT, "only this tenant's VMs"),
	          OPTION("--host", "HOST", VALUE_HOST, "only the VMs on this host")) },
	{ "vm", "show", READS, TOPIC_VMS, "show a VM with all its addresses", "vm show vm1-1", .operation = "vm.show",
	  .print = print_vm, OPERANDS(OPERAND_ANY_VM) },
	{ "vm", "start", CHANGES, TOPIC_VMS,
	  "attach a starting VM on any host. A new one gets a free address. Omitted options keep their values",
	  "vm start vm1-1 host1 --dip 10.1.1.11 --interface vm1", .operation = "attachment.put", .run = start_vm,
	  OPERANDS(OPERAND("VM", VALUE_NEW_VM), OPERAND_VM_HOST),
	  OPTIONS(OPTION_DIP, OPTION_INTERFACE, OPTION_MAC, OPTION_AGENT_SOCKET, OPTION_WAIT,
	          OPTION_DIP_TENANT, OPTION_VIA, OPTION_VHOST_USER, OPTION_GROUPS, OPTION_EGRESS_PPS, OPTION_EGRESS_BPS,
	          OPTION_FIREWALL(OPTIONAL), OPTION_MEMBER_ADDRESS, OPTION_DHCP_DNS, OPTION_DHCP_GATEWAY,
	          FLAG("--take-interface", "mark other VMs at this interface as stopped"),
	          FLAG("--may-defer", "the VM ran on this host before, and may start without a leader"),
	          FLAG("--clear-omitted",
	               "with --agent-socket: remove what the last start with this option named and this one omits, "
	               "except the tenant"),
	          OPTION_NETWORK, OPTION_DRY_RUN) },
	{ "vm", "stop", CHANGES, TOPIC_VMS, "detach a stopped VM. It keeps its address, tenant, security groups and leases",
	  "vm stop vm1-1 host1 --dip 10.1.1.11", .operation = "attachment.delete", .run = stop_vm,
	  OPERANDS(OPERAND("VM", VALUE_RUNNING_VM), OPERAND_VM_HOST),
	  OPTIONS(OPTION_DIP, OPTION_AGENT_SOCKET, OPTION_WAIT,
	          OPTION("--tenant", "NAME", VALUE_TEXT, "the tenant of --network"),
	          OPTION_MEMBER_ADDRESS,
	          FLAG("--free", "with --agent-socket: also free the address, if it still belongs to this VM on this host"),
	          OPTION_NETWORK, OPTION_DRY_RUN) },
	{ "vm", "delete", CHANGES, TOPIC_VMS, "free all addresses of a VM, with their security groups and leases",
	  "vm delete vm1-1", .operation = "vm.delete", .run = delete_vm, OPERANDS(OPERAND_ANY_VM),
	  OPTIONS(OPTION_WAIT, OPTION_DRY_RUN) },
	{ "vm", "sync", CHANGES, TOPIC_VMS, "tell the local agent which VMs an orchestrator has on this host",
	  "vm sync -f vms.json --agent-socket /run/ananta/agent.sock", .run = sync_vms,
	  OPTIONS(OPTION_FILE,
	          OPTION("--agent-socket", "PATH", VALUE_TEXT, "the local agent's socket", .presence = REQUIRED),
	          OPTION("--wait", "SECONDS", VALUE_WAIT, "wait until the paths of incoming VMs are tested")) },
	{ "vm", "move", CHANGES, TOPIC_VMS,
	  "move the attached DIPs of a powered-off VM to another host, with their leases, security groups and endpoints",
	  "vm move vm1-1 host2 --interface vnet3", .operation = "move.cold", .run = move_vm,
	  OPERANDS(OPERAND_ANY_VM,
	           OPERAND("HOST", VALUE_HOST, .argument = "host", .may_be_no_name = true)),
	  OPTIONS(OPTION("--dip", "ADDRESS", VALUE_DIP, "identify the VM's interface by this DIP",
	                 .completion = OFFER_DIP),
	          OPTION_INTERFACE, OPTION_WAIT, OPTION_VHOST_USER,
	          OPTION("--network", "NAME", VALUE_TEXT,
	                 "identify the VM's interface by its private network, as NAME or NAME@TENANT"),
	          OPTION_DRY_RUN) },
	{ 0 },
};
// clang-format on
