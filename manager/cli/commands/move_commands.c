#include "manager/cli/commands/move_commands.h"

#include <string.h>

#include "common/model/objects/machine.h"
#include "manager/cli/commands/dip_walls.h"
#include "manager/cli/commands/host_commands.h"
#include "manager/cli/commands/host_drain.h"
#include "manager/cli/commands/schema_raise.h"
#include "manager/cli/shell/ack_wait.h"
#include "manager/cli/shell/polling.h"
#include "manager/api/facts/host_nodes.h"

enum { FIRST_PAUSE_MS = 50, LAST_PAUSE_MS = 1000, READY_MS = 10000 };

enum status move_read_interface(const char *command, const struct options *o, struct dip_info *dip)
{
	const char *path = options_get(o, OPTION_VHOST_USER);
	const char *name = options_get(o, OPTION_INTERFACE);
	const size_t size = sizeof dip->interface;
	if ((path != NULL) == (name != NULL))
		cli_complain("%s: needs either --interface NAME or --vhost-user PATH", command);
	else if (path != NULL ? text_is_path(path) && text_copy(dip->interface, size, path)
	                      : text_is_name(name) && text_copy(dip->interface, size, name))
		return STATUS_DONE;
	else if (path == NULL)
		cli_complain("--interface: \"%.80s\" is not 1 to %zu of A-Z a-z 0-9 . _ -", name, size - 1);
	else
		cli_complain(
			"--vhost-user: \"%.80s\" is not an absolute path of up to %zu of A-Z a-z 0-9 . _ - /, without //, . and ..",
			path, size - 1);
	return STATUS_USAGE;
}

static const char *name_or_null(const char *name)
{
	return name[0] != '\0' ? name : NULL;
}

void move_put(json_t *row, const struct dip_info *dip)
{
	const struct dip_move *m = &dip->move;
	if (dip_info_moves_with(dip, dip->host))
		json_object_set_new(row, "move",
		                    json_pack("{s:s?, s:s?, s:s?}", "to", m->is_incoming ? m->other_host : NULL, "from",
		                              m->is_incoming ? NULL : name_or_null(m->other_host), "by",
		                              name_or_null(m->first_host)));
}

json_t *move_format_host(const struct dip_info *dip)
{
	if (dip->move.is_incoming)
		return json_sprintf("%s -> %s", dip->host, dip->move.other_host);
	return dip->move.first_host[0] != '\0' ? json_sprintf("%s (by %s)", dip->host, dip->move.first_host)
	                                       : json_string(dip->host);
}

static enum status check_host(const struct store *state, const char *host)
{
	if (text_is_name(host) && store_lookup_host(state, host) != NULL)
		return STATUS_DONE;
	cli_complain("host: no host \"%.80s\" is known", host);
	return STATUS_REFUSED;
}

// ---- host attach --incoming --wait ----

static int judge_ready(const struct node_status *host, uint64_t version, struct error *err)
{
	if (host == NULL || node_is_unreachable(host))
		return error_set(err, ERR_UNAVAILABLE, "the agent of the new host does not answer");
	if (host->version < version)
		return error_set(err, ERR_UNAVAILABLE, "the agent of the new host has not heard of the move");
	return host->move_obstacle[0] == '\0' ? 0 : error_set(err, ERR_UNAVAILABLE, "%s", host->move_obstacle);
}

static int ask_ready(struct cli *cli, const struct dip_info *dip, uint64_t version, struct error *err)
{
	const char *socket = options_get(cli->options, OPTION_AGENT_SOCKET);
	struct node_list nodes = { 0 };
	struct message request = { .type = MESSAGE_STATUS_REQUEST };
	struct message reply = { 0 };
	memcpy(request.interface, dip->interface, sizeof request.interface);
	int code = socket != NULL ? client_ask(NULL, socket, cli->options->timeout_ms, &request, &reply, err)
	                          : client_ask_interface(cli->client, dip->host, dip->interface, &nodes, err);
	if (code != 0)
		return code;
	const struct node_status *local = reply.type == MESSAGE_STATUS_REPLY ? &reply.status : NULL;
	code = judge_ready(nodes.n > 0 ? nodes.items : local, version, err);
	node_list_fini(&nodes);
	message_fini(&reply);
	return code;
}

enum status move_wait_ready(struct cli *cli, const struct dip_info *dip, uint64_t version)
{
	struct error err = { 0 };
	const uint32_t wait_ms = cli->options->wait_ms;
	struct polling polling = polling_begin(FIRST_PAUSE_MS, LAST_PAUSE_MS, wait_ms != 0 ? wait_ms : READY_MS);
	while (ask_ready(cli, dip, version, &err) != 0)
		if (!polling_pause(&polling)) {
			cli_complain(
				"VM %s would lose connections: %s. The move stays prepared until `host detach` at the new host",
				dip->vm, err.text);
			return STATUS_UNREACHABLE;
		}
	return STATUS_DONE;
}

// ---- vm move ----

// Names of VMs need not be unique, and a VM may have several interfaces: --dip tells them apart.
static enum status find_vm(struct cli *cli, const struct store *state, const char *vm, const struct dip_info **ret_dip)
{
	struct ip_addr addr = { 0 };
	const bool has_dip = options_has(cli->options, OPTION_DIP);
	*ret_dip = NULL;
	if (has_dip && cli_parse_addr("--dip", options_get(cli->options, OPTION_DIP), &addr) != STATUS_DONE)
		return STATUS_USAGE;
	const enum status status = cli_query_more(cli, has_dip ? query_addr(OBJECT_DIP, QUERY_KEY, &addr, 0)
	                                                       : query_name(OBJECT_DIP, QUERY_VM, vm, 0));
	if (status != STATUS_DONE)
		return status;
	for (uint32_t i = 0; i < state->dips.n; i++) {
		const struct dip_info *dip = store_dip(state, i);
		if (strcmp(dip->vm, vm) != 0 || (has_dip && !ip_addr_equal(&dip->dip, &addr)))
			continue;
		if (*ret_dip != NULL &&
		    (strcmp(dip->host, (*ret_dip)->host) != 0 || strcmp(dip->interface, (*ret_dip)->interface) != 0)) {
			cli_complain(
				"vm move: \"%s\" is attached at several interfaces; name a DIP of the one that moves with --dip", vm);
			return STATUS_REFUSED;
		}
		*ret_dip = dip;
	}
	if (*ret_dip != NULL)
		return STATUS_DONE;
	cli_complain("vm move: no VM \"%.80s\" is attached%s; a stopped one moves with `anantactl vm start`", vm,
	             has_dip ? " with that DIP" : "");
	return STATUS_REFUSED;
}

// All DIPs of the interface, in one command.
static int list_steps(const struct store *state, const struct dip_info *from, const struct dip_info *to,
                      struct change_list *changes, json_t *dips)
{
	for (uint32_t i = 0; i < state->dips.n; i++) {
		const struct dip_info *dip = store_dip(state, i);
		if (strcmp(dip->host, from->host) != 0 || strcmp(dip->interface, from->interface) != 0)
			continue;
		struct change steps[] = { change_of_step(dip, to->host, MOVE_PREPARE),
			                      change_of_step(dip, to->host, MOVE_SWITCH),
			                      change_of_step(dip, from->host, MOVE_LEAVE) };
		const size_t n = strcmp(from->host, to->host) != 0 ? 3 : 1;
		memcpy(steps[0].dip.interface, to->interface, sizeof to->interface);
		json_array_append_new(dips, json_from_addr(&dip->dip));
		for (size_t k = 0; k < n; k++)
			if (change_list_append(changes, &steps[k]) != 0)
				return ERR_NO_MEMORY;
	}
	return 0;
}

static enum status move_vm(struct cli *cli, const char *vm)
{
	const char *host = cli->options->operands[3];
	const struct store *state = &cli->state;
	const struct dip_info *from = NULL;
	struct dip_info to = { 0 };
	enum status status = move_read_interface("vm move", cli->options, &to);
	if (status == STATUS_DONE)
		status = cli_query(cli, query_name(OBJECT_HOST, QUERY_KEY, host, 0));
	if (status == STATUS_DONE)
		status = check_host(state, host);
	if (status == STATUS_DONE)
		status = find_vm(cli, state, vm, &from);
	if (status == STATUS_DONE)
		status = cli_query_more(cli, query_name(OBJECT_DIP, QUERY_HOST, from->host, 0));
	if (status != STATUS_DONE)
		return status;
	struct change_list changes = { 0 };
	uint64_t version = 0;
	bool is_unchanged;
	(void)text_copy(to.host, sizeof to.host, host);
	json_t *document = json_pack("{s:s, s:s, s:s, s:[]}", "vm", vm, "from", from->host, "host", host, "dips");
	if (list_steps(state, from, &to, &changes, json_object_get(document, "dips")) != 0)
		status = cli_report(&(struct error){ .code = ERR_NO_MEMORY, .text = "out of memory" });
	else
		status = schema_submit(cli, &changes, &version, &is_unchanged);
	change_list_fini(&changes);
	const bool is_json = cli->options->is_json && status == STATUS_DONE;
	if (status == STATUS_DONE && !is_json)
		printf("vm %s is on host %s (version %llu)\n", vm, host, (unsigned long long)version);
	json_object_set_new(document, "version", json_integer((json_int_t)version));
	if (status == STATUS_DONE)
		status = ack_wait(cli, version, is_json ? document : NULL);
	if (is_json)
		cli_print_json(document);
	else
		json_decref(document);
	return status;
}

// ---- host evacuate ----

// A DIP of no endpoint has nothing to drain, and the last one of an endpoint keeps its connections until it moves.
static enum status drain(struct cli *cli, const struct dip_info *dip)
{
	struct change put = { .key = object_key_of_addr(OBJECT_DRAIN, &dip->dip), .mark.cause = MOVE_EVACUATION };
	const struct change_list changes = { .n = 1, .capacity = 1, .items = &put };
	struct error err = { 0 };
	uint64_t version;
	bool is_unchanged;
	const int code = client_submit(cli->client, &changes, &(struct command_terms){ 0 }, &version, &is_unchanged, &err);
	if (code == ERR_CONFLICT)
		cli_complain("warning: VM %s is not drained: %s", dip->vm, err.text);
	return code == 0 || code == ERR_NOT_FOUND || code == ERR_CONFLICT ? STATUS_DONE : cli_report(&err);
}

static void add_name(json_t *names, const char *name)
{
	for (size_t i = 0; i < json_array_size(names); i++)
		if (strcmp(json_string_value(json_array_get(names, i)), name) == 0)
			return;
	json_array_append_new(names, json_string(name));
}

static json_t *make_left(const struct store *state, const char *host)
{
	json_t *left = json_pack("{s:s, s:[], s:[]}", "host", host, "vms", "forwards_for");
	for (uint32_t i = 0; i < state->dips.n; i++) {
		const struct dip_info *dip = store_dip(state, i);
		if (strcmp(dip->host, host) == 0 && !dip_info_is_machine(dip))
			add_name(json_object_get(left, "vms"), dip->vm);
		else if (strcmp(dip->move.first_host, host) == 0)
			add_name(json_object_get(left, "forwards_for"), dip->vm);
	}
	return left;
}

static void print_names(const char *title, const json_t *names)
{
	printf("%s:%s", title, json_array_size(names) == 0 ? " none" : "");
	for (size_t i = 0; i < json_array_size(names); i++)
		printf(" %s", json_string_value(json_array_get(names, i)));
	putchar('\n');
	(void)fflush(stdout);
}

// No answer is no reason to end.
static json_t *wait_for_vms(struct cli *cli, const char *host, json_t *left)
{
	struct polling polling = polling_begin(FIRST_PAUSE_MS, LAST_PAUSE_MS, cli->options->wait_ms);
	while (json_array_size(json_object_get(left, "vms")) > 0 && polling_pause(&polling)) {
		struct store state;
		struct error err = { 0 };
		if (client_query(cli->client, query_name(OBJECT_DIP, QUERY_HOST, host, 0), &state, &err) != 0)
			continue;
		json_t *next = make_left(&state, host);
		store_fini(&state);
		if (!cli->options->is_json && !json_equal(json_object_get(left, "vms"), json_object_get(next, "vms")))
			print_names("VMs left", json_object_get(next, "vms"));
		json_decref(left);
		left = next;
	}
	return left;
}

enum status evacuate_host(struct cli *cli, const char *host)
{
	const struct store *state = &cli->state;
	enum status status = host_drain_fetch(cli, host);
	for (uint32_t i = 0; status == STATUS_DONE && i < state->dips.n; i++)
		if (strcmp(store_dip(state, i)->host, host) == 0)
			status = drain(cli, store_dip(state, i));
	if (status == STATUS_DONE)
		status = host_drain_note_evacuation(cli, host);
	if (status != STATUS_DONE)
		return status;
	json_t *left = make_left(state, host);
	if (!cli->options->is_json)
		print_names("VMs left", json_object_get(left, "vms"));
	if (options_has(cli->options, OPTION_WAIT)) {
		left = wait_for_vms(cli, host, left);
		status = json_array_size(json_object_get(left, "vms")) == 0 ? STATUS_DONE : STATUS_UNREACHABLE;
	}
	if (status != STATUS_DONE)
		cli_complain("host evacuate: the time is over, and %s still has VMs", host);
	if (cli->options->is_json) {
		cli_print_json(left);
		return status;
	}
	if (json_array_size(json_object_get(left, "forwards_for")) > 0)
		print_names("keep it running until their DIPs are routed elsewhere; it forwards for",
		            json_object_get(left, "forwards_for"));
	json_decref(left);
	return status;
}

const struct command vm_commands[] = {
	{ "vm", "start", "VM HOST", OPTION_DIP,
	  OPTION_INTERFACE | OPTION_VHOST_USER | OPTION_MAC | OPTION_VIA | OPTION_DNS | OPTION_GATEWAY |
	      OPTION_AGENT_SOCKET | POLICY_OPTIONS | OPTION_TAKE_INTERFACE | OPTION_MAY_DEFER | OPTION_WAIT,
	  "attach a starting VM on any host. Omitted options keep their values",
	  "vm start vm1-1 host1 --dip 10.1.1.11 --interface vm1", start_vm },
	{ "vm", "stop", "VM HOST", OPTION_DIP, OPTION_AGENT_SOCKET | OPTION_WAIT,
	  "detach a stopped VM. It keeps its address, tenant, groups and leases", "vm stop vm1-1 host1 --dip 10.1.1.11",
	  stop_vm },
	{ "vm", "move", "VM HOST", 0, OPTION_INTERFACE | OPTION_VHOST_USER | OPTION_DIP | OPTION_WAIT,
	  "move the attached DIPs of a powered-off VM to another host, with their leases, groups and endpoints",
	  "vm move vm1-1 host2 --interface vnet3", move_vm },
	{ 0 },
};
