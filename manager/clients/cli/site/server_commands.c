// The rows of anantactl server. Its verbs remove, replace and expel take a server out of the cluster, invite its
// successor, or end its keys.
#include <string.h>

#include "common/model/node_state.h"
#include "common/model/objects/machine.h"
#include "common/model/value_text.h"
#include "manager/clients/cli/shell/change_report.h"
#include "manager/clients/cli/access/token_commands.h"
#include "manager/clients/cli/site/expel.h"
#include "manager/clients/cli/site/removal.h"
#include "manager/clients/cli/site/server_upkeep.h"
#include "manager/clients/cli/shell/shared_rows.h"
#include "manager/core/joining/join_rules.h"

// ---- the lost server ----

static bool does_manager_answer(const struct removal *r)
{
	for (const struct replica_view *m = r->managers.items; m < r->managers.items + r->managers.n; m++)
		if (m->is_member && m->has_answered && m->reply.id == r->lost.manager_id)
			return true;
	return false;
}

// NODE_UNREACHABLE is a node that is still connected but does not answer, as just after a loss of power.
static enum status check_node(struct cli *cli, enum node_role role, const char *name, bool *is_alive)
{
	struct error err = {};
	node_list_fini(&cli->nodes);
	if (client_get_nodes(cli->client, role, name, &cli->nodes, &err) != 0)
		return cli_report(&err);
	for (uint32_t i = 0; i < cli->nodes.n; i++)
		*is_alive |= !node_state_is_unreachable(node_state_parse(cli->nodes.items[i].state));
	return STATUS_DONE;
}

static enum status check_lost(struct cli *cli, const char *operand, const struct removal *r)
{
	bool is_alive = does_manager_answer(r);
	enum status status = STATUS_DONE;
	if (r->lost.has_mux)
		status = check_node(cli, ROLE_MUX, r->lost.name, &is_alive);
	if (status == STATUS_DONE && r->lost.has_host)
		status = check_node(cli, ROLE_AGENT, r->lost.name, &is_alive);
	if (status != STATUS_DONE || !is_alive)
		return status;
	cli_complain("%s is running. Switch it off first, or run `anantactl reset` there, which drains and removes it",
	             operand);
	return STATUS_REFUSED;
}

// Warns of the policies of the lost server's own addresses. A policy belongs to the attached address, and ends with it.
static enum status warn_of_policies(struct cli *cli, const struct lost_server *lost)
{
	const enum status status = cli_query_more(cli, query_name(OBJECT_DIP, QUERY_HOST, lost->name, WITH_POLICY));
	for (int i = 0; status == STATUS_DONE && i < 2; i++)
		if (store_lookup_policy(&cli->state, &lost->addrs[i]) != nullptr)
			cli_complain("warning: the tenant, security groups and limits of %s are deleted with it; give them to its "
			             "successor with `anantactl dip set`",
			             IP_ADDR_TEXT(&lost->addrs[i]));
	return status;
}

// Appends a stop for each VM of the host, or refuses without --stop-vms. cli->state must have the host's DIPs.
static enum status plan_vm_stops(struct cli *cli, const char *operand, struct removal *r)
{
	for (uint32_t i = 0; i < cli->state.dips.n; i++) {
		const struct dip_info *dip = store_dip(&cli->state, i);
		if (dip->is_stopped || dip_info_is_machine(dip) || strcmp(dip->host, r->lost.name) != 0)
			continue;
		if (!options_has(cli->options, "--stop-vms")) {
			cli_complain(
				"%s still has VMs, such as %s. Start them on other hosts first, or run `anantactl server %s %s "
				"--stop-vms`. Either way they keep their addresses, tenants and security groups",
				operand, dip->vm, cli->command->verb, operand);
			return STATUS_REFUSED;
		}
		struct change stop = change_of_step(dip, dip->host, MOVE_STOP);
		if (change_list_append(&r->changes, &stop) != 0) {
			cli_complain("out of memory");
			return STATUS_REFUSED;
		}
	}
	return STATUS_DONE;
}

static enum status plan_removal(struct cli *cli, const char *operand, struct removal *r)
{
	enum status status = removal_ensure_leader(cli, &r->managers);
	if (status == STATUS_DONE)
		status = removal_find_server(cli, operand, r);
	if (status == STATUS_DONE)
		status = check_lost(cli, operand, r);
	if (status == STATUS_DONE && r->lost.has_host)
		status = warn_of_policies(cli, &r->lost);
	if (status == STATUS_DONE && r->lost.has_host)
		status = plan_vm_stops(cli, operand, r);
	if (status != STATUS_DONE)
		return status;
	struct change gateway = { .key = object_key_of_name(OBJECT_GATEWAY, r->lost.name), .is_delete = true };
	if (lost_server_remove(&r->lost, &r->changes) == 0 &&
	    (!r->has_gateway || change_list_append(&r->changes, &gateway) == 0))
		return STATUS_DONE;
	cli_complain("out of memory");
	return STATUS_REFUSED;
}

// Warns that the server's disk still holds keys. Its removal ends only the identities of its programs.
static void warn_of_keys(const struct cli *cli, const struct removal *r)
{
	if (r->lost.manager_id != 0 && !cli->options->is_json)
		fprintf(stderr, "Its disk still holds the issuer and an operator's key. Unless you wipe that disk, run "
		                "`anantactl pki rotate`.\n");
}

// ---- the commands ----

static enum status remove_server(struct cli *cli, const char *operand)
{
	static struct removal r;
	uint64_t version = 0;
	r = (struct removal){};
	enum status status = plan_removal(cli, operand, &r);
	const bool is_present = r.changes.n > 0;
	if (status == STATUS_DONE && is_present)
		status = removal_submit(cli, &r, &version);
	change_list_fini(&r.changes);
	if (status != STATUS_DONE)
		return status;
	warn_of_keys(cli, &r);
	return report_change(cli, "server", operand, is_present ? "removed" : "unchanged", version, nullptr);
}

// Returns the successor's roles, or 0 to leave the choice to the leader. A recovery or a restore has forgotten the
// server's manager, so a server with a mux and a host gets a manager whenever the site has too few.
static uint32_t choose_roles(const struct store *s, const struct removal *r)
{
	const struct lost_server *lost = &r->lost;
	uint32_t roles = (uint32_t)lost->has_mux << JOIN_MUX | (uint32_t)lost->has_host << JOIN_AGENT;
	if (lost->has_mux && lost->has_host && (lost->manager_id != 0 || s->managers.n < JOIN_MANAGERS_WANTED))
		return 0;
	roles |= (uint32_t)(lost->manager_id != 0) << JOIN_MANAGER | (uint32_t)r->has_gateway << JOIN_GATEWAY;
	return roles != 0 ? roles : lost->token_roles;
}

static enum status invite_successor(struct cli *cli, const char *operand, struct removal *r, struct token *token)
{
	uint64_t version;
	struct token_text text;
	struct error err = {};
	if (token->roles == 0)
		token->roles = choose_roles(&cli->state, r);
	memcpy(token->replaces, r->lost.name, sizeof token->replaces);
	token->replaced_addr = r->lost.addrs[0];
	token->replaced_addr6 = r->lost.addrs[1];
	if (join_tokens_draw(token, &text, &err) != 0)
		return cli_report(&err);
	if (change_list_append_copy(&r->changes, OBJECT_TOKEN, token) != 0) {
		cli_complain("out of memory");
		return STATUS_REFUSED;
	}
	// The token comes first, so that the managers still find the host's prefixes when they complete it.
	const struct change put = r->changes.items[r->changes.n - 1];
	memmove(r->changes.items + 1, r->changes.items, (r->changes.n - 1) * sizeof put);
	r->changes.items[0] = put;
	char manager[ENDPOINT_TEXT_BYTES] = "";
	if (join_tokens_find_leader_api(cli->client, manager, &err) != 0)
		return cli_report(&err);
	const enum status status = removal_submit(cli, r, &version);
	if (status != STATUS_DONE)
		return status;
	if (!cli->options->is_json)
		fprintf(stderr, "%s is removed. The machine that joins next with this token takes its place.\n", operand);
	warn_of_keys(cli, r);
	if (join_tokens_complete(cli->client, token, &text, &err) != 0)
		return cli_report(&err);
	token_print_invitation(cli, join_tokens_make_invitation(token, &text, manager));
	return STATUS_DONE;
}

static enum status replace_server(struct cli *cli, const char *operand)
{
	static struct removal r;
	struct token token;
	enum status status = token_read_options(cli, &token);
	r = (struct removal){};
	if (status == STATUS_DONE)
		status = plan_removal(cli, operand, &r);
	if (status == STATUS_DONE)
		status = invite_successor(cli, operand, &r, &token);
	change_list_fini(&r.changes);
	return status;
}

// clang-format off
#define OPERAND_SERVER OPERAND("SERVER", VALUE_HOST, .argument = "name", .completion = OFFER_SERVER)
// These commands look the server up themselves, because it may be removed already, or have only a manager.
#define OPERAND_LOST_SERVER OPERAND("SERVER", VALUE_TEXT, .completion = OFFER_SERVER)
#define OPTION_STOP_VMS \
	FLAG("--stop-vms", "mark its VMs as stopped. They keep their addresses, and can start on any host")

const struct command server_commands[] = {
	{ "server", "list", READS, TOPIC_SERVERS, "list the servers with their roles, drains and the VIPs that they hold",
	  "server list", .operation = "server.list", .print = server_print_list, .reads_copy = true },
	{ "server", "drain", CHANGES, TOPIC_SERVERS,
	  "prepare a server for a reboot: drain its host and its mux, and let another manager lead",
	  "server drain server2 --wait", .operation = "server.drain", .run = server_drain, OPERANDS(OPERAND_SERVER),
	  OPTIONS(OPTION("--wait", "SECONDS", VALUE_WAIT, "wait until it is ready for a reboot (default: 300 s)"),
	          FLAG("--yes", "drain it even if no other server can serve one of its VIPs", .argument = "force"),
	          OPTION_DRY_RUN) },
	{ "server", "undrain", CHANGES, TOPIC_SERVERS, "put a drained server back into service", "server undrain server2",
	  .operation = "server.undrain", OPERANDS(OPERAND_SERVER), OPTIONS(OPTION_WAIT, OPTION_DRY_RUN) },
	{ "server", "replace", CHANGES, TOPIC_SERVERS,
	  "remove a lost server, and print the command with which a new machine takes its place", "server replace server2",
	  .operation = "token.create", .run = replace_server, OPERANDS(OPERAND_LOST_SERVER),
	  OPTIONS(OPTION_NO_PROMPT, OPTION_STOP_VMS,
	          OPTION("--roles", "ROLE,...", VALUE_TEXT,
	                 "the new machine's roles, with commas (default: those of the lost server)", .is_list = true,
	                 .words = WORDS_OF_ROLES),
	          OPTION("--ttl", "DURATION", VALUE_TEXT,
	                 "how long the token is valid, like 15m, 1h or 7d (default: 1h)")) },
	{ "server", "remove", CHANGES, TOPIC_SERVERS,
	  "remove the manager, mux, host and gateway of a lost server, given by name or address", "server remove server2",
	  .run = remove_server, OPERANDS(OPERAND_LOST_SERVER), OPTIONS(OPTION_NO_PROMPT, OPTION_STOP_VMS) },
	{ "server", "expel", CHANGES, TOPIC_SERVERS,
	  "remove a machine that you no longer trust, running or not, and end every key that it holds",
	  "server expel server2", .run = expel_server, OPERANDS(OPERAND_LOST_SERVER),
	  OPTIONS(OPTION_SITE_AUTHORITY, OPTION_NO_PROMPT, OPTION_NEW_CA, OPTION_KEEP_TOKENS, OPTION_FORCE_ROTATION) },
	{ 0 },
};
// clang-format on
