#include "manager/cli/nodes/vm_commands.h"

#include <inttypes.h>
#include <string.h>

#include "common/base/list_reader.h"
#include "manager/cli/nodes/agent_socket.h"
#include "manager/cli/nodes/node_call.h"
#include "manager/cli/shell/polling.h"

enum { FIRST_PAUSE_MS = 50, LAST_PAUSE_MS = 1000, READY_MS = 10000 };

static const struct step {
	const char *command;
	const char *vm; // where the command line has the VM's name
	const char *operation;
	const char *what;
} steps[] = {
	[MOVE_NONE] = { "host attach", "--name", "attachment.put", "attached on" },
	[MOVE_PREPARE] = { "host attach", "--name", "move.prepare", "expected on" },
	[MOVE_START] = { "vm start", "VM", "attachment.put", "attached on" },
	[MOVE_STOP] = { "vm stop", "VM", "attachment.delete", "stopped on" },
};

// ---- arguments ----

static enum status put_name(json_t *args, const char *name, const char *what, const char *text)
{
	if (text_is_name(text) && json_object_set_new(args, name, json_string(text)) == 0)
		return STATUS_DONE;
	cli_complain("%s: \"%.80s\" is not 1 to %d characters from A-Z a-z 0-9 . _ -", what, text, NAME_BYTES - 1);
	return STATUS_USAGE;
}

// An agent knows its own name: "." stands for it.
static enum status put_host(const struct options *o, const char *host, json_t *args)
{
	const bool is_own = strcmp(host, ".") == 0 && options_has(o, OPTION_AGENT_SOCKET);
	return is_own ? STATUS_DONE : put_name(args, "host", "HOST", host);
}

static enum status put_interface(const struct options *o, const char *command, json_t *args)
{
	const char *path = options_get(o, OPTION_VHOST_USER);
	if ((path != NULL) == options_has(o, OPTION_INTERFACE)) {
		cli_complain("%s: needs either --interface NAME or --vhost-user PATH", command);
		return STATUS_USAGE;
	}
	if (path == NULL)
		return put_name(args, "interface", "--interface", options_get(o, OPTION_INTERFACE));
	if (text_is_path(path) && strlen(path) < NAME_BYTES &&
	    json_object_set_new(args, "interface", json_string(path)) == 0)
		return STATUS_DONE;
	cli_complain("--vhost-user: \"%.80s\" is not an absolute path of up to %d characters from A-Z a-z 0-9 . _ - /, "
	             "without //, . and ..",
	             path, NAME_BYTES - 1);
	return STATUS_USAGE;
}

static enum status put_options(const struct cli *cli, enum move_step step, json_t *args)
{
	const struct options *o = cli->options;
	if ((step != MOVE_STOP && put_interface(o, steps[step].command, args) != STATUS_DONE) ||
	    node_put_addr(args, "dip", "--dip", options_get(o, OPTION_DIP)) != STATUS_DONE ||
	    node_put_addr(args, "via", "--via", options_get(o, OPTION_VIA)) != STATUS_DONE)
		return STATUS_USAGE;
	if (step == MOVE_PREPARE && options_has(o, POLICY_OPTIONS | OPTION_VIA | OPTION_DNS | OPTION_GATEWAY)) {
		cli_complain(
			"--incoming: a VM keeps its tenant, groups, limits, via and DHCP options when it moves; leave them out");
		return STATUS_USAGE;
	}
	node_put_list(args, "dns", list_is_none(options_get(o, OPTION_DNS)) ? "" : options_get(o, OPTION_DNS));
	if (options_has(o, OPTION_GATEWAY))
		json_object_set_new(args, "gateway", cli_word(options_get(o, OPTION_GATEWAY)));
	if (options_has(o, OPTION_MAC))
		json_object_set_new(args, "mac", cli_word(options_get(o, OPTION_MAC)));
	if (options_has(o, OPTION_TAKE_INTERFACE))
		json_object_set_new(args, "take_interface", json_true());
	if (step == MOVE_NONE)
		json_object_set_new(args, "replace", json_true());
	return node_put_policy(cli, args);
}

// ---- attaching and detaching ----

// Frees the result.
static enum status report(struct cli *cli, const char *what, json_t *result)
{
	const uint64_t version = json_get_number(result, "version");
	const char *dip = json_get_text(result, "dip");
	const char *host = json_get_text(result, "host");
	print_warnings(json_object_get(result, "warnings"));
	if (!cli->options->is_json && version == 0)
		printf("dip %s %s host %s (the managers have not been told yet)\n", dip, what, host);
	else if (!cli->options->is_json)
		printf("dip %s %s host %s (version %" PRIu64 ")\n", dip, what, host, version);
	json_object_set_new(result, "result", json_string(what));
	node_keep_fields(result, "dip host result version vips schema");
	if (!options_has(cli->options, OPTION_AGENT_SOCKET))
		return change_report_end(cli, result);
	if (cli->options->is_json)
		cli_print_json(json_incref(result));
	json_decref(result);
	return STATUS_DONE;
}

static int ask_ready(struct cli *cli, const json_t *args, uint64_t version, struct error *err)
{
	struct api_call call;
	json_t *move = NULL;
	if (options_has(cli->options, OPTION_AGENT_SOCKET))
		return agent_socket_ask_ready(cli, json_get_text(args, "interface"), version, err);
	json_t *which = json_pack("{s:s, s:I}", "dip", json_get_text(args, "dip"), "version", (json_int_t)version);
	if (cli_try(cli, "move.show", which, &call, &move) == STATUS_DONE && json_given(move, "obstacle") != NULL)
		error_set(&call.err, ERR_UNAVAILABLE, "%s", json_get_text(move, "obstacle"));
	json_decref(move);
	*err = call.err;
	return err->code;
}

static enum status wait_until_ready(struct cli *cli, const json_t *args, uint64_t version)
{
	struct error err = { 0 };
	const uint32_t wait_ms = cli->options->wait_ms;
	struct polling polling = polling_begin(FIRST_PAUSE_MS, LAST_PAUSE_MS, wait_ms != 0 ? wait_ms : READY_MS);
	while (ask_ready(cli, args, version, &err) != 0)
		if (!polling_pause(&polling)) {
			cli_complain(
				"VM %s would lose connections: %s. The move stays prepared until `host detach` at the new host",
				json_get_text(args, "vm"), err.text);
			return STATUS_UNREACHABLE;
		}
	return STATUS_DONE;
}

static enum status report_agent_failure(const struct cli *cli, struct error *err)
{
	error_prefix(err, "agent at %s: ", options_get(cli->options, OPTION_AGENT_SOCKET));
	return cli_report(err);
}

// The arguments are read here in any case, so that their faults are reported before those of the connection.
static enum status send_step(struct cli *cli, enum move_step step, json_t *args, json_t **ret_result)
{
	const char *socket = options_get(cli->options, OPTION_AGENT_SOCKET);
	struct api_call call;
	enum status status = STATUS_DONE;
	bool is_read;
	do {
		struct attachment a;
		call = (struct api_call){ 0 };
		is_read = attachment_read(args, step, &a, &call.err) == 0;
		if (is_read && socket != NULL)
			status = agent_socket_send(cli, json_get_text(args, "host"), &a, ret_result, &call.err);
		attachment_fini(&a);
	} while (node_clear_groups(cli, args, &call.err));
	if (!is_read) {
		api_bad_request(&call);
		return node_report(&call.err);
	}
	if (socket == NULL)
		return node_call(cli, steps[step].operation, args, ret_result);
	return call.err.code != 0 ? report_agent_failure(cli, &call.err) : status;
}

static enum status take_step(struct cli *cli, enum move_step step, const char *host, const char *vm)
{
	json_t *args = json_object();
	json_t *result = NULL;
	enum status status = STATUS_USAGE;
	if (put_host(cli->options, host, args) == STATUS_DONE && put_name(args, "vm", steps[step].vm, vm) == STATUS_DONE &&
	    put_options(cli, step, args) == STATUS_DONE)
		status = send_step(cli, step, args, &result);
	const uint64_t version = json_get_number(result, "version");
	if (status == STATUS_DONE)
		status = report(cli, steps[step].what, result);
	if (status == STATUS_DONE && step == MOVE_PREPARE && options_has(cli->options, OPTION_WAIT))
		status = wait_until_ready(cli, args, version);
	json_decref(args);
	return status;
}

enum status attach_vm(struct cli *cli, const char *host)
{
	return take_step(cli, options_has(cli->options, OPTION_INCOMING) ? MOVE_PREPARE : MOVE_NONE, host,
	                 options_get(cli->options, OPTION_NAME));
}

static bool lacks_socket(const struct options *o, option_set option)
{
	if (!options_has(o, option) || options_has(o, OPTION_AGENT_SOCKET))
		return false;
	cli_complain("%s: needs --agent-socket", option_usage(option));
	return true;
}

static enum status start_vm(struct cli *cli, const char *vm)
{
	if (lacks_socket(cli->options, OPTION_MAY_DEFER) || lacks_socket(cli->options, OPTION_CLEAR_OMITTED))
		return STATUS_USAGE;
	return take_step(cli, MOVE_START, cli->options->operands[3], vm);
}

static enum status stop_vm(struct cli *cli, const char *vm)
{
	if (lacks_socket(cli->options, OPTION_FREE))
		return STATUS_USAGE;
	return take_step(cli, MOVE_STOP, cli->options->operands[3], vm);
}

enum status detach_vm(struct cli *cli, const char *host)
{
	json_t *args = json_object();
	struct error refusal = { 0 };
	json_t *result = NULL;
	enum status status = put_host(cli->options, host, args);
	if (status == STATUS_DONE)
		status = node_put_addr(args, "dip", "--dip", options_get(cli->options, OPTION_DIP));
	struct attachment delete = {
		1, { { .key = { .kind = OBJECT_DIP, .addr = json_get_addr(args, "dip") }, .is_delete = true } }
	};
	if (status == STATUS_DONE)
		status = options_has(cli->options, OPTION_AGENT_SOCKET)
		             ? agent_socket_send(cli, host, &delete, &result, &refusal)
		             : node_call(cli, "address.delete", args, &result);
	if (refusal.code != 0)
		status = report_agent_failure(cli, &refusal);
	json_decref(args);
	if (status != STATUS_DONE)
		return status;
	node_complain_of_warnings(result);
	return report(cli, "detached from", result);
}

static enum status move_vm(struct cli *cli, const char *vm)
{
	const char *host = cli->options->operands[3];
	json_t *args = json_pack("{s:o, s:o}", "vm", cli_word(vm), "host", cli_word(host));
	json_t *result = NULL;
	enum status status = put_interface(cli->options, "vm move", args);
	if (status == STATUS_DONE)
		status = node_put_addr(args, "dip", "--dip", options_get(cli->options, OPTION_DIP));
	if (status == STATUS_DONE)
		status = node_call(cli, "move.cold", args, &result);
	json_decref(args);
	if (status != STATUS_DONE)
		return status;
	if (!cli->options->is_json)
		printf("vm %s is on host %s (version %" PRIu64 ")\n", vm, host, json_get_number(result, "version"));
	json_object_del(result, "result");
	return change_report_end(cli, result);
}

const struct command vm_commands[] = {
	{ "vm", "start", "VM HOST", OPTION_DIP,
	  OPTION_INTERFACE | OPTION_VHOST_USER | OPTION_MAC | OPTION_VIA | OPTION_DNS | OPTION_GATEWAY |
	      OPTION_AGENT_SOCKET | POLICY_OPTIONS | OPTION_TAKE_INTERFACE | OPTION_MAY_DEFER | OPTION_CLEAR_OMITTED |
	      OPTION_WAIT,
	  "attach a starting VM on any host. Omitted options keep their values",
	  "vm start vm1-1 host1 --dip 10.1.1.11 --interface vm1", start_vm },
	{ "vm", "stop", "VM HOST", OPTION_DIP, OPTION_AGENT_SOCKET | OPTION_FREE | OPTION_WAIT,
	  "detach a stopped VM. It keeps its address, tenant, groups and leases", "vm stop vm1-1 host1 --dip 10.1.1.11",
	  stop_vm },
	{ "vm", "move", "VM HOST", 0, OPTION_INTERFACE | OPTION_VHOST_USER | OPTION_DIP | OPTION_WAIT,
	  "move the attached DIPs of a powered-off VM to another host, with their leases, groups and endpoints",
	  "vm move vm1-1 host2 --interface vnet3", move_vm },
	{ 0 },
};
