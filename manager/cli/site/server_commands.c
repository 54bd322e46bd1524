// anantactl server remove, replace and expel: take a server out of the cluster, invite its successor, or end its keys.
#include <string.h>

#include "common/model/node_state.h"
#include "common/model/objects/feature.h"
#include "manager/cli/changes/change_report.h"
#include "manager/cli/commands/cluster_commands.h"
#include "manager/cli/commands/schema_raise.h"
#include "manager/cli/joining/token_commands.h"
#include "manager/cli/shell/polling.h"
#include "manager/cli/site/cluster.h"
#include "manager/cli/site/consent.h"
#include "manager/cli/site/rotation.h"
#include "manager/cli/site/site.h"
#include "manager/cli/site/system.h"
#include "manager/client/access_client.h"
#include "manager/core/joining/join_rules.h"
#include "manager/core/machines/lost_server.h"

enum { ELECTION_MS = 3000, SILENCE_MS = 10000 }; // the leader needs a few seconds to miss a machine that has lost power

struct removal {
	struct lost_server lost;
	bool has_gateway;
	bool accepts_removed; // a name of which only removed identities or a gateway remain
	struct cluster_view managers;
	struct change_list changes;
};

// ---- a site without a leader ----

static enum status find_leader(struct cli *cli, struct cluster_view *view)
{
	struct polling polling = polling_begin(100, 500, ELECTION_MS);
	enum status status = cli_read_managers(cli);
	while (status == STATUS_DONE) {
		status = cli_ask_managers(cli, view);
		if (cluster_view_leader(view) != NULL || !polling_pause(&polling))
			break;
	}
	return status;
}

// If the lost server had the only vote, nothing can be removed until this machine's manager goes on alone.
static enum status ensure_leader(struct cli *cli, struct cluster_view *view)
{
	struct error err = { 0 };
	const enum status status = find_leader(cli, view);
	if (status != STATUS_DONE || cluster_view_leader(view) != NULL || cluster_view_best(view)->id == 0)
		return status;
	if (strcmp(cli->context.dir, SITE_DIR) != 0) {
		cli_complain("the managers have no leader; run this command as root on a surviving server");
		return STATUS_UNREACHABLE;
	}
	cli_complain("the managers have no leader, so the manager of this machine must go on without the others");
	const enum status consent = consent_ask(cli->options, "server", true);
	if (consent != STATUS_DONE)
		return consent;
	if (system_run(WORDS("/proc/self/exe", "cluster", "recover", "--yes"), &err) != 0)
		return cli_report(&err);
	return find_leader(cli, view);
}

// ---- the lost server ----

static enum status find_gateway(struct cli *cli, struct removal *r)
{
	struct access_reply reply;
	struct error err = { 0 };
	if (access_client_ask(cli->client, &(struct access_request){ .step = ACCESS_GATEWAYS }, &reply, &err) != 0)
		return cli_report(&err);
	for (uint32_t i = 0; i < reply.n_gateways; i++)
		r->has_gateway |= strcmp(reply.gateways[i].name, r->lost.name) == 0;
	access_reply_fini(&reply);
	return STATUS_DONE;
}

static enum status find_server(struct cli *cli, const char *operand, struct removal *r)
{
	static const enum object_kind kinds[] = { OBJECT_MUX, OBJECT_HOST, OBJECT_TOKEN, OBJECT_STANDING };
	enum status status = cli_query(cli, query_all(OBJECT_MANAGER, 0));
	for (size_t i = 0; status == STATUS_DONE && i < sizeof kinds / sizeof *kinds; i++)
		status = cli_query_more(cli, query_all(kinds[i], 0));
	if (status != STATUS_DONE)
		return status;
	if (lost_server_find(&cli->state, operand, &r->lost))
		return find_gateway(cli, r);
	if (r->accepts_removed) {
		const bool is_removed = lost_server_find_removed(&cli->state, operand, &r->lost);
		status = find_gateway(cli, r);
		if (status != STATUS_DONE || is_removed || r->has_gateway)
			return status;
	}
	cli_complain(
		"the cluster has no server \"%s\"; give a name from `anantactl host list` or `mux list`, or an address "
		"from `cluster status`",
		cli_shown(operand));
	return STATUS_REFUSED;
}

static bool does_manager_answer(const struct removal *r)
{
	for (const struct replica_view *m = r->managers.items; m < r->managers.items + r->managers.n; m++)
		if (m->has_answered && m->reply.id == r->lost.manager_id)
			return true;
	return false;
}

// NODE_UNREACHABLE is a node that is still connected but does not answer, as just after a loss of power.
static enum status check_node(struct cli *cli, enum node_role role, const char *name, bool *is_alive)
{
	struct error err = { 0 };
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

// They belong to the attached address, and end with it.
static enum status warn_of_policies(struct cli *cli, const struct lost_server *lost)
{
	char text[IP_ADDR_TEXT_BYTES];
	const enum status status = cli_query_more(cli, query_name(OBJECT_DIP, QUERY_HOST, lost->name, WITH_POLICY));
	for (int i = 0; status == STATUS_DONE && i < 2; i++)
		if (store_lookup_policy(&cli->state, &lost->addrs[i]) != NULL)
			cli_complain("warning: the tenant, security groups and limits of %s are deleted with it; give them to its "
			             "successor with `anantactl dip set`",
			             ip_addr_format(&lost->addrs[i], text));
	return status;
}

static enum status plan_removal(struct cli *cli, const char *operand, struct removal *r)
{
	enum status status = ensure_leader(cli, &r->managers);
	if (status == STATUS_DONE)
		status = find_server(cli, operand, r);
	if (status == STATUS_DONE)
		status = check_lost(cli, operand, r);
	if (status == STATUS_DONE && r->lost.has_host)
		status = warn_of_policies(cli, &r->lost);
	if (status != STATUS_DONE)
		return status;
	struct change gateway = { .key = object_key_of_name(OBJECT_GATEWAY, r->lost.name), .is_delete = true };
	if (lost_server_remove(&r->lost, &r->changes) == 0 &&
	    (!r->has_gateway || change_list_append(&r->changes, &gateway) == 0))
		return STATUS_DONE;
	cli_complain("out of memory");
	return STATUS_REFUSED;
}

// The leader refuses to remove a node until it has noticed that the node's connection is dead.
static enum status submit_removal(struct cli *cli, const struct removal *r, uint64_t *ret_version)
{
	struct error err = { 0 };
	struct polling polling = polling_begin(250, 1000, SILENCE_MS);
	int code;
	do {
		err = (struct error){ 0 };
		code = client_command(cli->client, &r->changes, ret_version, &err);
	} while (code == ERR_CONFLICT && polling_pause(&polling));
	return code == 0 ? STATUS_DONE : cli_report(&err);
}

// Removal ends only the identities of its programs.
static void warn_of_keys(const struct cli *cli, const struct removal *r)
{
	if (r->lost.manager_id != 0 && !cli->options->is_json)
		fprintf(stderr, "Its disk still holds the issuer and an operator's key. Unless you wipe that disk, run "
		                "`anantactl pki rotate`.\n");
}

// ---- expelling ----

struct expulsion {
	struct removal removal;
	uint32_t n_identities;
	struct identity identities[LOST_SERVER_IDENTITIES];
	bool rotates;
	struct rotation rotation;
	bool has_vms;
	uint64_t version;
};

static enum status check_expulsion(const struct cli *cli, const char *operand, const struct expulsion *e)
{
	const uint64_t id = e->removal.lost.manager_id;
	bool is_own = id != 0 && strcmp(cli->context.dir, SITE_DIR) == 0 && id == site_cluster_own_id();
	for (uint32_t i = 0; i < e->n_identities; i++)
		is_own |= identity_equal(&e->identities[i], &credentials_certificate(cli->credentials)->identity);
	if (id != 0 && cli->state.managers.n == 1)
		cli_complain("%s has the only manager; join another server first, and expel it from there", operand);
	else if (is_own)
		cli_complain("%s is this machine, or has given you your certificate; expel it from another server", operand);
	else
		return STATUS_DONE;
	return STATUS_REFUSED;
}

// Nothing records the machine of a manager that has left, so any machine may hold the issuer of that time.
static enum status decide_on_issuer(struct cli *cli, struct expulsion *e)
{
	const struct rotation *r = &e->rotation;
	const uint64_t id = e->removal.lost.manager_id;
	const uint64_t n_departed = cluster_view_best(&e->removal.managers)->last_manager - cli->state.managers.n;
	const bool is_demanded = options_has(cli->options, OPTION_NEW_CA);
	if (id == 0 && n_departed == 0 && !is_demanded)
		return STATUS_DONE;
	const enum status status = rotation_ask_managers(cli, id, &e->rotation);
	for (const struct manager_issuers *m = r->managers; m < r->managers + r->n_managers; m++)
		e->rotates |= m->has_issuer && (id != 0 || n_departed > m->list.n_departed || m->list.is_replacing);
	if (status == STATUS_DONE && e->rotates && id == 0)
		fprintf(stderr, "A manager has left since the issuer was made, and may have run on this machine.\n");
	e->rotates |= is_demanded;
	return status;
}

// `init` leaves the CA's key on the first server, whose manager is the only one that has not joined with a token.
static bool may_hold_ca(const struct store *s, const struct lost_server *lost)
{
	const struct manager_info *m = store_lookup_manager(s, lost->manager_id);
	const struct node_info *mux = store_lookup_mux(s, lost->name);
	return m != NULL && !m->stands_by && mux != NULL && mux->is_shared;
}

static enum status find_vms(struct cli *cli, struct expulsion *e)
{
	const struct lost_server *lost = &e->removal.lost;
	const enum status status = cli_query(cli, query_name(OBJECT_DIP, QUERY_HOST, lost->name, 0));
	for (uint32_t i = 0; status == STATUS_DONE && i < cli->state.dips.n; i++) {
		const struct ip_addr *dip = &store_dip(&cli->state, i)->dip;
		e->has_vms |= !ip_addr_equal(dip, &lost->addrs[0]) && !ip_addr_equal(dip, &lost->addrs[1]);
	}
	return status;
}

static enum status plan_expulsion(struct cli *cli, const char *operand, struct expulsion *e)
{
	struct removal *r = &e->removal;
	enum status status = ensure_leader(cli, &r->managers);
	if (status == STATUS_DONE)
		status = find_server(cli, operand, r);
	if (status != STATUS_DONE)
		return status;
	e->n_identities = lost_server_identities(&r->lost, e->identities);
	const bool is_founder = may_hold_ca(&cli->state, &r->lost);
	status = check_expulsion(cli, operand, e);
	if (status == STATUS_DONE)
		status = decide_on_issuer(cli, e);
	if (status == STATUS_DONE && r->lost.has_host)
		status = find_vms(cli, e);
	if (status == STATUS_DONE && e->rotates)
		status = rotation_prepare(cli, r->lost.name, &e->rotation);
	if (status != STATUS_DONE)
		return status;
	if (is_founder && !options_has(cli->options, OPTION_NEW_CA))
		cli_complain("warning: `init` made the CA on %s. If its key is still there, you need --new-ca", operand);
	fprintf(stderr, "%s leaves the cluster without a drain, and its identities are revoked.\n", operand);
	return consent_ask(cli->options, "server expel", true);
}

// A cluster whose schema has no gateways would have to raise it for the revocation of one.
static enum status revoke_identities(struct cli *cli, struct expulsion *e)
{
	struct change changes[LOST_SERVER_IDENTITIES];
	uint32_t n = 0;
	bool is_unchanged;
	for (uint32_t i = 0; i < e->n_identities; i++) {
		const struct identity who = e->identities[i];
		if (who.role == IDENTITY_GATEWAY && !feature_is_enabled(FEATURE_GATEWAYS, cli->state.schema))
			continue;
		e->identities[n] = who;
		changes[n++] =
			(struct change){ .key = object_key_of_identity(OBJECT_STANDING, &who),
			                 .standing = { .id = identity_id(&who), .who = who, .state = STANDING_REVOKED } };
	}
	e->n_identities = n;
	return schema_submit(cli, &(struct change_list){ n, n, changes }, &e->version, &is_unchanged);
}

// The manager leaves first, since it may have to hand its vote over, and a revoked one is not heard.
static enum status run_expulsion(struct cli *cli, struct expulsion *e)
{
	struct removal *r = &e->removal;
	struct lost_server nodes = r->lost;
	uint64_t leader;
	nodes.manager_id = 0;
	nodes.has_host &= !e->has_vms;
	if (lost_server_remove(&nodes, &r->changes) != 0) {
		cli_complain("out of memory");
		return STATUS_REFUSED;
	}
	enum status status = STATUS_DONE;
	if (r->lost.manager_id != 0)
		status = member_take_out(cli, r->lost.manager_id, &leader);
	if (status == STATUS_DONE)
		status = cli_query(cli, query_all(OBJECT_CLUSTER, 0));
	if (status == STATUS_DONE)
		status = revoke_identities(cli, e);
	if (status == STATUS_DONE && r->changes.n > 0)
		status = submit_removal(cli, r, &e->version);
	if (status == STATUS_DONE && e->rotates)
		status = rotation_run(cli, &e->rotation);
	return status == STATUS_DONE ? rotation_replace_keys(cli) : status;
}

static void print_expulsion(const struct cli *cli, const char *operand, const struct expulsion *e)
{
	char who[IDENTITY_TEXT_BYTES];
	json_t *revoked = json_array();
	json_t *warnings = json_array();
	for (uint32_t i = 0; i < e->n_identities; i++)
		json_array_append_new(revoked, json_string(identity_format(&e->identities[i], who)));
	if (e->has_vms)
		json_array_append_new(warnings, json_string("its host stays listed until you move or detach its DIPs, and run "
		                                            "`anantactl host remove`"));
	json_t *result = json_pack("{s:s, s:s, s:I, s:o, s:o, s:o}", "server", operand, "result", "expelled", "version",
	                           (json_int_t)e->version, "revoked", revoked, "issuer",
	                           e->rotates ? rotation_json(&e->rotation) : json_null(), "warnings", warnings);
	if (cli->options->is_json) {
		cli_print_json(result);
		return;
	}
	printf("server %s expelled (version %llu)\nrevoked:", operand, (unsigned long long)e->version);
	for (uint32_t i = 0; i < e->n_identities; i++)
		printf(" %s", identity_format(&e->identities[i], who));
	printf("\n");
	if (e->rotates)
		rotation_print(&e->rotation);
	print_warnings(warnings);
	json_decref(result);
}

// ---- the commands ----

static enum status expel_server(struct cli *cli, const char *operand)
{
	static struct expulsion e;
	e = (struct expulsion){ .removal.accepts_removed = true };
	cli->makes_keys = true;
	enum status status = plan_expulsion(cli, operand, &e);
	if (status == STATUS_DONE)
		status = run_expulsion(cli, &e);
	if (status == STATUS_DONE)
		print_expulsion(cli, operand, &e);
	change_list_fini(&e.removal.changes);
	rotation_fini(&e.rotation);
	return status;
}

static enum status remove_server(struct cli *cli, const char *operand)
{
	static struct removal r;
	uint64_t version = 0;
	r = (struct removal){ 0 };
	enum status status = plan_removal(cli, operand, &r);
	const bool is_present = r.changes.n > 0;
	if (status == STATUS_DONE && is_present)
		status = submit_removal(cli, &r, &version);
	change_list_fini(&r.changes);
	if (status != STATUS_DONE)
		return status;
	warn_of_keys(cli, &r);
	return report_change(cli, "server", operand, is_present ? "removed" : "unchanged", version, NULL);
}

// 0 leaves the choice to the leader. A recovery or a restore has forgotten the server's manager, so a server with both
// other roles gets one whenever the site has too few.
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
	struct error err = { 0 };
	if (token->roles == 0)
		token->roles = choose_roles(&cli->state, r);
	memcpy(token->replaces, r->lost.name, sizeof token->replaces);
	token->replaced_addr = r->lost.addrs[0];
	token->replaced_addr6 = r->lost.addrs[1];
	if (token_draw(token, &text, &err) != 0)
		return cli_report(&err);
	if (change_list_append_copy(&r->changes, OBJECT_TOKEN, token) != 0) {
		cli_complain("out of memory");
		return STATUS_REFUSED;
	}
	char manager[ENDPOINT_TEXT_BYTES] = "";
	enum status status = token_find_leader(cli, false, manager);
	if (status == STATUS_DONE)
		status = submit_removal(cli, r, &version);
	if (status != STATUS_DONE)
		return status;
	if (!cli->options->is_json)
		fprintf(stderr, "%s is removed. The machine that joins next with this token takes its place.\n", operand);
	warn_of_keys(cli, r);
	return token_print_invitation(cli, token, &text, manager);
}

static enum status replace_server(struct cli *cli, const char *operand)
{
	static struct removal r;
	struct token token;
	enum status status = token_read_options(cli->options, &token);
	r = (struct removal){ 0 };
	if (status == STATUS_DONE)
		status = plan_removal(cli, operand, &r);
	if (status == STATUS_DONE)
		status = invite_successor(cli, operand, &r, &token);
	change_list_fini(&r.changes);
	return status;
}

const struct command server_commands[] = {
	{ "server", "replace", "SERVER", 0, OPTION_ROLES | OPTION_TTL | OPTION_YES,
	  "remove a lost server, and print the command with which a new machine takes its place", "server replace server2",
	  replace_server },
	{ "server", "remove", "SERVER", 0, OPTION_YES,
	  "remove the manager, mux, host and gateway of a lost server, given by name or address", "server remove server2",
	  remove_server },
	{ "server", "expel", "SERVER", 0, ROTATION_OPTIONS,
	  "remove a machine that you no longer trust, running or not, and end every key that it holds",
	  "server expel server2", expel_server },
	{ 0 },
};
