// anantactl host ...: hosts, and attaching VMs on them.
#include "manager/cli/commands/host_commands.h"

#include <string.h>

#include "common/model/objects/plain_step.h"
#include "common/tls/credentials.h"
#include "manager/cli/commands/dip_walls.h"
#include "manager/cli/commands/grant_commands.h"
#include "manager/cli/commands/host_drain.h"
#include "manager/cli/commands/move_commands.h"
#include "manager/cli/commands/schema_raise.h"
#include "manager/api/plan/plan.h"
#include "manager/cli/shell/ack_wait.h"
#include "manager/cli/shell/command.h"
#include "manager/api/facts/host_nodes.h"

// ---- attach and detach ----

// Agents of 0.1.0 and 0.2.0 would not read a start or stop. One that does not answer fails the command itself.
static void fit_to_agent(const struct cli *cli, const char *socket, struct change *c)
{
	struct error err = { 0 };
	struct message reply = { 0 };
	if (c->is_delete || !move_is_start_or_stop(&c->dip.move) ||
	    client_ask(NULL, socket, cli->options->timeout_ms, &(struct message){ .type = MESSAGE_STATUS_REQUEST }, &reply,
	               &err) != 0)
		return;
	const char *version = reply.type == MESSAGE_STATUS_REPLY ? reply.status.program_version : "";
	if (strcmp(version, "0.1.0") == 0 || strcmp(version, "0.2.0") == 0)
		change_make_plain(c);
	message_fini(&reply);
}

// To the leader, or to the agent of this very host, which asks the leader.
static enum status send_dip_change(struct cli *cli, struct change *items, uint32_t n, uint64_t *ret_version)
{
	const struct change_list changes = { .n = n, .capacity = n, .items = items };
	bool is_unchanged;
	const char *socket = options_get(cli->options, OPTION_AGENT_SOCKET);
	if (socket == NULL)
		return schema_submit(cli, &changes, ret_version, &is_unchanged);
	struct error err = { 0 };
	struct message reply = { 0 };
	struct message request = { .type = MESSAGE_COMMAND_REQUEST };
	request.changes = changes;
	if (options_has(cli->options, OPTION_WAIT) && !options_has(cli->options, OPTION_INCOMING)) {
		cli_complain("--wait: needs the managers, and cannot stand beside --agent-socket");
		return STATUS_USAGE;
	}
	if (socket[0] != '/') {
		cli_complain("--agent-socket: must be an absolute path, got \"%.80s\"", socket);
		return STATUS_USAGE;
	}
	fit_to_agent(cli, socket, &items[0]);
	if (client_ask(NULL, socket, cli->options->timeout_ms, &request, &reply, &err) != 0) {
		error_prefix(&err, "agent at %s: ", socket);
		return cli_report(&err);
	}
	bool is_done = reply.type == MESSAGE_COMMAND_REPLY;
	*ret_version = is_done ? reply.version : 0;
	message_fini(&reply);
	if (!is_done)
		cli_complain("agent at %s: gave an answer that cannot be used", socket);
	return is_done ? STATUS_DONE : STATUS_UNREACHABLE;
}

// `vips`: those that use the DIP, or NULL; taken.
static enum status report_dip(struct cli *cli, const struct ip_addr *dip, const char *host, const char *what,
                              uint64_t version, json_t *vips)
{
	char text[IP_ADDR_TEXT_BYTES];
	json_t *document = NULL;
	ip_addr_format(dip, text);
	if (cli->options->is_json)
		document = json_pack("{s:s, s:s, s:s, s:I, s:O*}", "dip", text, "host", host, "result", what, "version",
		                     (json_int_t)version, "vips", vips);
	else if (version == 0)
		printf("dip %s %s host %s (the managers have not been told yet)\n", text, what, host);
	else
		printf("dip %s %s host %s (version %llu)\n", text, what, host, (unsigned long long)version);
	json_decref(vips);
	const enum status status =
		options_has(cli->options, OPTION_AGENT_SOCKET) ? STATUS_DONE : ack_wait(cli, version, document);
	if (document != NULL)
		cli_print_json(document);
	return status;
}

static enum status copy_name(const char *what, const char *text, char *buf, size_t size)
{
	if (text_is_name(text) && text_copy(buf, size, text))
		return STATUS_DONE;
	cli_complain("%s: \"%.80s\" is not 1 to %zu of A-Z a-z 0-9 . _ -", what, text, size - 1);
	return STATUS_USAGE;
}

// An agent knows its own name: "." stands for it. Into NAME_BYTES.
static enum status read_host(const struct options *o, const char *host, char *buf)
{
	const bool is_own = strcmp(host, ".") == 0 && options_has(o, OPTION_AGENT_SOCKET);
	return is_own ? STATUS_DONE : copy_name("HOST", host, buf, NAME_BYTES);
}

// "ADDRESS" or "ADDRESS,ADDRESS".
static enum status read_dns(const char *list, struct dip_info *dip)
{
	char text[2 * IP_ADDR_TEXT_BYTES];
	(void)text_format(text, sizeof text, "%s", list);
	char *second = strchr(text, ',');
	if (second != NULL)
		*second++ = '\0';
	if (second != NULL && strchr(second, ',') != NULL) {
		cli_complain("--dns: at most two servers");
		return STATUS_USAGE;
	}
	const enum status status = cli_parse_addr("--dns", text, &dip->dns[0]);
	return status != STATUS_DONE || second == NULL ? status : cli_parse_addr("--dns", second, &dip->dns[1]);
}

// "ADDRESS/LENGTH".
static enum status read_gateway(const char *option, struct dip_info *dip)
{
	char text[IP_PREFIX_TEXT_BYTES];
	uint64_t bits;
	char *length = text_copy(text, sizeof text, option) ? strchr(text, '/') : NULL;
	if (length == NULL || !text_parse_u64(length + 1, 1, 32, &bits)) {
		cli_complain("--gateway: must be like 10.1.1.1/24, got \"%.80s\"", option);
		return STATUS_USAGE;
	}
	*length = '\0';
	dip->subnet_bits = (uint8_t)bits;
	return cli_parse_addr("--gateway", text, &dip->gateway);
}

static enum status read_dip(const struct options *o, const char *host, const char *vm, struct dip_info *dip)
{
	struct error err = { 0 };
	const bool is_start = dip->move.step == MOVE_START;
	enum status status = read_host(o, host, dip->host);
	if (status == STATUS_DONE)
		status = copy_name(is_start ? "VM" : "--name", vm, dip->vm, sizeof dip->vm);
	if (status == STATUS_DONE)
		status = move_read_interface(is_start ? "vm start" : "host attach", o, dip);
	if (status == STATUS_DONE)
		status = cli_parse_addr("--dip", options_get(o, OPTION_DIP), &dip->dip);
	if (status == STATUS_DONE && options_has(o, OPTION_VIA))
		status = cli_parse_addr("--via", options_get(o, OPTION_VIA), &dip->via);
	if (status == STATUS_DONE && options_has(o, OPTION_DNS))
		status = read_dns(options_get(o, OPTION_DNS), dip);
	if (status == STATUS_DONE && options_has(o, OPTION_GATEWAY))
		status = read_gateway(options_get(o, OPTION_GATEWAY), dip);
	if (status == STATUS_DONE && options_has(o, OPTION_MAC) &&
	    mac_parse(options_get(o, OPTION_MAC), dip->mac, &err) != 0) {
		cli_complain("--mac: %s", err.text);
		status = STATUS_USAGE;
	}
	return status;
}

// A host's certificate may attach, and may not ask the managers anything. Once they are read.
static bool may_ask(const struct cli *cli)
{
	return credentials_certificate(cli->credentials)->identity.role != IDENTITY_AGENT;
}

// A VM that is attached once more keeps the MAC that its host has seen. The agent does this, too.
static enum status complete_mac(struct cli *cli, struct dip_info *dip)
{
	const struct store *state = &cli->state;
	if (dip_info_has_mac(dip) || options_has(cli->options, OPTION_AGENT_SOCKET))
		return STATUS_DONE;
	enum status status = cli_connect(cli);
	if (status != STATUS_DONE || !may_ask(cli))
		return status;
	status = cli_query(cli, query_name(OBJECT_DIP, QUERY_HOST, dip->host, 0));
	if (status == STATUS_DONE)
		store_complete_mac(state, dip);
	return status;
}

// The host knows which of its interfaces it needs itself. One that is not connected is not asked, and judges when it has the attachment.
static enum status ask_host(struct cli *cli, const struct dip_info *dip)
{
	struct error err = { 0 };
	if (dip_info_is_vhost_user(dip) || options_has(cli->options, OPTION_AGENT_SOCKET))
		return STATUS_DONE;
	enum status status = cli_connect(cli);
	if (status != STATUS_DONE || !may_ask(cli))
		return status;
	int code = client_ask_interface(cli->client, dip->host, dip->interface, &cli->nodes, &err);
	if (code != 0 && code != ERR_LIMIT) // the leader has more such questions than it answers at a time
		return cli_report(&err);
	const char *refusal = cli->nodes.n > 0 ? cli->nodes.items[0].refusal : "";
	if (refusal[0] == '\0')
		return STATUS_DONE;
	cli_complain("host %s refuses it: %s", dip->host, refusal);
	return STATUS_REFUSED;
}

// Warns when the policy replaces a stricter one. The managers merge that of a start with the old one, so the result is read back.
static enum status send_with_policy(struct cli *cli, struct change changes[2], uint64_t *ret_version)
{
	const struct ip_addr dip = changes[0].key.addr;
	const struct query query = query_addr(OBJECT_DIP, QUERY_KEY, &dip, WITH_POLICY);
	struct lost_protections lost;
	struct error err = { 0 };
	struct store before;
	struct store after;
	store_init(&before);
	const bool is_direct = !options_has(cli->options, OPTION_AGENT_SOCKET);
	enum status status = is_direct ? cli_connect(cli) : STATUS_DONE;
	if (status == STATUS_DONE && is_direct && may_ask(cli) && client_query(cli->client, query, &before, &err) != 0)
		return cli_report(&err);
	if (status == STATUS_DONE)
		status = send_dip_change(cli, changes, 2, ret_version);
	const struct dip_policy *old = store_lookup_policy(&before, &dip);
	if (status == STATUS_DONE && old != NULL && client_query(cli->client, query, &after, &err) == 0) {
		protections_compare_policies(old, store_lookup_policy(&after, &dip), &lost);
		plan_print_lost(&lost);
		store_fini(&after);
	}
	store_fini(&before);
	return status;
}

// The policy is in the same command, so that the VM is never there without its groups.
static enum status put_dip(struct cli *cli, const char *host, const char *vm, enum move_step step)
{
	struct change changes[2] = { 0 };
	struct dip_info *dip = &changes[0].dip;
	const bool has_policy = options_has(cli->options, POLICY_OPTIONS);
	uint64_t version = 0;
	dip->move = (struct dip_move){ .step = (uint8_t)step,
		                           .takes_interface = options_has(cli->options, OPTION_TAKE_INTERFACE),
		                           .may_defer = options_has(cli->options, OPTION_MAY_DEFER) };
	enum status status = read_dip(cli->options, host, vm, dip);
	changes[0].key = object_key_of_addr(OBJECT_DIP, &dip->dip);
	if (status == STATUS_DONE && dip->move.step == MOVE_PREPARE &&
	    options_has(cli->options, POLICY_OPTIONS | OPTION_VIA | OPTION_DNS | OPTION_GATEWAY)) {
		cli_complain(
			"--incoming: a VM keeps its tenant, groups, limits, via and DHCP options when it moves; leave them out");
		status = STATUS_USAGE;
	}
	if (status == STATUS_DONE && has_policy)
		status = dip_walls_read(cli, &dip->dip, NULL, &changes[1]);
	if (status == STATUS_DONE)
		status = ask_host(cli, dip);
	if (status == STATUS_DONE)
		status = complete_mac(cli, dip);
	if (status == STATUS_DONE)
		status = has_policy ? send_with_policy(cli, changes, &version) : send_dip_change(cli, changes, 1, &version);
	change_fini(&changes[1]);
	const char *what = dip->move.step == MOVE_PREPARE ? "expected on" : "attached on";
	if (status == STATUS_DONE)
		status = report_dip(cli, &dip->dip, host, what, version, NULL);
	const bool waits = dip->move.step == MOVE_PREPARE && options_has(cli->options, OPTION_WAIT);
	return status == STATUS_DONE && waits ? move_wait_ready(cli, dip, version) : status;
}

static enum status attach(struct cli *cli, const char *host)
{
	return put_dip(cli, host, options_get(cli->options, OPTION_NAME),
	               options_has(cli->options, OPTION_INCOMING) ? MOVE_PREPARE : MOVE_NONE);
}

enum status start_vm(struct cli *cli, const char *vm)
{
	if (!options_has(cli->options, OPTION_MAY_DEFER) || options_has(cli->options, OPTION_AGENT_SOCKET))
		return put_dip(cli, cli->options->operands[3], vm, MOVE_START);
	cli_complain("--may-defer: needs --agent-socket");
	return STATUS_USAGE;
}

// The managers ignore the stop of another VM. A person who has mistyped a name should hear of it.
static enum status check_vm_of_dip(struct cli *cli, const struct dip_info *asked)
{
	char text[IP_ADDR_TEXT_BYTES];
	const struct store *state = &cli->state;
	enum status status = cli_connect(cli);
	if (status != STATUS_DONE || !may_ask(cli))
		return status;
	status = cli_query(cli, query_addr(OBJECT_DIP, QUERY_KEY, &asked->dip, 0));
	if (status != STATUS_DONE)
		return status;
	const struct dip_info *dip = store_lookup_address(state, &asked->dip);
	ip_addr_format(&asked->dip, text);
	if (dip == NULL)
		cli_complain("dip: %s is not attached", text);
	else if (strcmp(dip->vm, asked->vm) != 0 || (dip->move.number == 0 && strcmp(dip->host, asked->host) != 0))
		cli_complain("dip: %s belongs to VM \"%s\" on host \"%s\"", text, dip->vm, dip->host);
	else
		return STATUS_DONE;
	return STATUS_REFUSED;
}

enum status stop_vm(struct cli *cli, const char *vm)
{
	const char *host = cli->options->operands[3];
	struct dip_info dip = { 0 };
	uint64_t version = 0;
	enum status status = read_host(cli->options, host, dip.host);
	if (status == STATUS_DONE)
		status = copy_name("VM", vm, dip.vm, sizeof dip.vm);
	if (status == STATUS_DONE)
		status = cli_parse_addr("--dip", options_get(cli->options, OPTION_DIP), &dip.dip);
	if (status == STATUS_DONE && !options_has(cli->options, OPTION_AGENT_SOCKET))
		status = check_vm_of_dip(cli, &dip);
	struct change stop = change_of_step(&dip, dip.host, MOVE_STOP);
	if (status == STATUS_DONE)
		status = send_dip_change(cli, &stop, 1, &version);
	return status != STATUS_DONE ? status : report_dip(cli, &dip.dip, host, "stopped on", version, NULL);
}

// The leader only knows "this DIP goes"; that it is this host's is looked up first. One that moves, or has moved, only leaves the host.
static enum status check_host_of_dip(struct cli *cli, const char *host, struct change *delete)
{
	const struct ip_addr *dip = &delete->key.addr;
	const struct store *state = &cli->state;
	char text[IP_ADDR_TEXT_BYTES];
	enum status status =
		cli_query_both(cli, query_addr(OBJECT_DIP, QUERY_KEY, dip, 0), query_addr(OBJECT_VIP, QUERY_DIP, dip, 0));
	if (status != STATUS_DONE)
		return status;
	const struct dip_info *info = store_lookup_address(state, dip);
	if (info != NULL && !info->is_stopped && info->move.number != 0) {
		*delete = change_of_step(info, host, MOVE_LEAVE);
	} else if (info != NULL && strcmp(info->host, host) != 0) {
		cli_complain("dip: %s is attached on host \"%s\", not on \"%s\"", ip_addr_format(dip, text), info->host, host);
		status = STATUS_REFUSED;
	}
	return status;
}

#define VIPS_NAMED 5

// Their documents still name the DIP, which gets no new connections from now on.
static void warn_of_vips(const struct ip_addr *dip, const json_t *vips)
{
	char text[IP_ADDR_TEXT_BYTES];
	char names[VIPS_NAMED * (IP_ADDR_TEXT_BYTES + 2) + 32] = "";
	const size_t n = json_array_size(vips);
	for (size_t i = 0; i < n && i < VIPS_NAMED; i++) {
		const size_t used = strlen(names);
		(void)text_format(names + used, sizeof names - used, "%s%s", i > 0 ? ", " : "",
		                  json_string_value(json_array_get(vips, i)));
	}
	if (n > VIPS_NAMED)
		(void)text_format(names + strlen(names), sizeof names - strlen(names), " and %zu more", n - VIPS_NAMED);
	if (n > 0)
		cli_complain("warning: %s is in use by VIP%s %s, and gets no new connections before it is attached again",
		             ip_addr_format(dip, text), n > 1 ? "s" : "", names);
}

static json_t *find_vips(const struct store *state, const struct ip_addr *dip)
{
	json_t *vips = json_array();
	for (uint32_t i = 0; i < state->vips.n; i++)
		if (vip_config_has_dip(store_vip(state, i), dip) && !store_is_disowned(state, &store_vip(state, i)->vip, dip))
			json_array_append_new(vips, json_from_addr(&store_vip(state, i)->vip));
	return vips;
}

static enum status detach(struct cli *cli, const char *host)
{
	struct ip_addr dip = { 0 };
	uint64_t version;
	char name[NAME_BYTES];
	enum status status = read_host(cli->options, host, name);
	if (status == STATUS_DONE)
		status = cli_parse_addr("--dip", options_get(cli->options, OPTION_DIP), &dip);
	struct change delete = { .key = object_key_of_addr(OBJECT_DIP, &dip), .is_delete = true };
	if (status == STATUS_DONE && options_get(cli->options, OPTION_AGENT_SOCKET) == NULL)
		status = check_host_of_dip(cli, host, &delete);
	if (status != STATUS_DONE)
		return status;
	status = send_dip_change(cli, &delete, 1, &version);
	if (status != STATUS_DONE)
		return status;
	// An agent is asked where no manager may be in reach.
	json_t *vips = options_has(cli->options, OPTION_AGENT_SOCKET) ? NULL : find_vips(&cli->state, &dip);
	const struct dip_info *was = vips != NULL ? store_lookup_dip(&cli->state, &dip) : NULL;
	if (was == NULL || (strcmp(was->host, host) == 0 && !was->move.is_incoming))
		warn_of_vips(&dip, vips);
	return report_dip(cli, &dip, host, "detached from", version, vips);
}

const struct command host_commands[] = {
	{ "host", "list", NULL, 0, 0, "list the hosts, with their state, VMs, flows and packets", "host list", list_hosts },
	{ "host", "show", "NAME", 0, 0, "show a host with all its agent's counters", "host show host1", show_host },
	{ "host", "set", "NAME", 0, HOST_GRANT_OPTIONS | OPTION_ADDRESS | OPTION_OUTSIDE | OPTION_OUTSIDE_PORTS,
	  "change a host's rights, address or outside address. The value \"none\" clears an option",
	  "host set host1 --prefixes 10.1.1.0/24,2001:db8:1:1::/64", set_host },
	{ "host", "remove", "NAME", 0, 0, "remove a decommissioned host, and lock it out", "host remove host1",
	  remove_host },
	{ "host", "attach", "HOST", OPTION_NAME | OPTION_DIP,
	  OPTION_INTERFACE | OPTION_VHOST_USER | OPTION_MAC | OPTION_VIA | OPTION_DNS | OPTION_GATEWAY |
	      OPTION_AGENT_SOCKET | POLICY_OPTIONS | OPTION_INCOMING | OPTION_TAKE_INTERFACE | OPTION_WAIT,
	  "attach a VM to a host, or change its attachment",
	  "host attach host1 --name vm1-1 --dip 10.1.1.11 --interface vm1 --mac 02:a0:05:01:01:00", attach },
	{ "host", "detach", "HOST", OPTION_DIP, OPTION_AGENT_SOCKET | OPTION_WAIT,
	  "delete a VM's address with its tenant and groups, or cancel its move to this host",
	  "host detach host1 --dip 10.1.1.11", detach },
	{ "host", "drain", "HOST", 0, OPTION_WAIT,
	  "send no new connections to a host's VMs, including those that arrive later", "host drain host1 --wait",
	  drain_host },
	{ "host", "undrain", "HOST", 0, 0, "end a host's drain or evacuation. DIPs that were drained by hand stay drained",
	  "host undrain host1", undrain_host },
	{ "host", "evacuate", "HOST", 0, OPTION_WAIT, "drain a host's VMs until they have moved",
	  "host evacuate host1 --wait", evacuate_host },
	{ 0 },
};
