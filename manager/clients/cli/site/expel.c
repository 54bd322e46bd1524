#include "manager/clients/cli/site/expel.h"

#include <string.h>

#include "common/base/scope.h"
#include "common/model/value_text.h"
#include "manager/clients/cli/shell/change_report.h"
#include "manager/clients/cli/cluster/cluster_commands.h"
#include "manager/clients/cli/cluster/schema_raise.h"
#include "manager/clients/cli/site/cluster.h"
#include "manager/clients/cli/shell/consent.h"
#include "manager/clients/cli/site/removal.h"
#include "manager/clients/cli/site/rotation.h"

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

// Returns true if an earlier expulsion was interrupted. The nodes leave last, so a revoked manager whose nodes are
// still listed shows that. A server without nodes has no such sign, and is therefore expelled again in full.
static bool was_interrupted(const struct cli *cli, const struct expulsion *e)
{
	const struct lost_server *lost = &e->removal.lost;
	if (lost->former_manager_id == 0)
		return false;
	const bool is_revoked = store_lookup_standing(&cli->state, &e->identities[0]) != nullptr;
	return lost->name[0] == '\0' || (is_revoked && (lost->has_mux || lost->has_host));
}

// Decides whether the issuer must be replaced. Nothing records on which machine a departed manager ran, so any machine
// may hold the issuer of that time.
static enum status decide_on_issuer(struct cli *cli, struct expulsion *e)
{
	const struct rotation *r = &e->rotation;
	const uint64_t id = e->removal.lost.manager_id;
	const uint64_t n_departed = cluster_view_best(&e->removal.managers)->last_manager - cli->state.managers.n;
	const bool is_demanded = options_has(cli->options, "--new-ca");
	const bool has_key = id != 0 || was_interrupted(cli, e);
	if (id == 0 && n_departed == 0 && !is_demanded)
		return STATUS_DONE;
	const enum status status = rotation_ask_managers(cli, id, &e->rotation);
	for (const struct manager_issuers *m = r->managers; m < r->managers + r->n_managers; m++)
		e->rotates |= m->has_issuer && (has_key || n_departed > m->list.n_departed || m->list.is_replacing);
	if (status == STATUS_DONE && e->rotates && !has_key)
		fprintf(stderr, "A manager has left since the issuer was made, and may have run on this machine.\n");
	e->rotates |= is_demanded;
	return status;
}

// `init` leaves the CA's key on the first server, whose manager is the only one that has not joined with a token.
static bool may_hold_ca(const struct store *s, const struct lost_server *lost)
{
	const struct manager_info *m = store_lookup_manager(s, lost->manager_id);
	const struct node_info *mux = store_lookup_mux(s, lost->name);
	return m != nullptr && !m->stands_by && mux != nullptr && mux->is_shared;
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
	enum status status = removal_ensure_leader(cli, &r->managers);
	if (status == STATUS_DONE)
		status = removal_find_server(cli, operand, r);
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
	if (is_founder && !options_has(cli->options, "--new-ca"))
		cli_complain("warning: `init` made the CA on %s. If its key is still there, you need --new-ca", operand);
	fprintf(stderr, "%s leaves the site without a drain, and its identities are revoked.\n", operand);
	return consent_ask(cli->options, "server expel", true);
}

static enum status revoke_identities(struct cli *cli, struct expulsion *e)
{
	struct change changes[LOST_SERVER_IDENTITIES];
	const uint32_t n = e->n_identities;
	bool is_unchanged;
	for (uint32_t i = 0; i < n; i++) {
		const struct identity who = e->identities[i];
		changes[i] = (struct change){ .key = object_key_of_identity(OBJECT_STANDING, &who),
			                          .standing = { .id = identity_id(&who), .who = who, .state = STANDING_REVOKED } };
	}
	return schema_submit(cli, &(struct change_list){ n, n, changes }, &e->version, &is_unchanged);
}

// The manager leaves first, since it may have to hand its vote over, and a revoked manager is not heard.
// The nodes leave last, so that a repetition still finds the server by its address.
static enum status run_expulsion(struct cli *cli, struct expulsion *e)
{
	struct removal *r = &e->removal;
	struct lost_server nodes = r->lost;
	struct error err = {};
	uint64_t leader;
	nodes.manager_id = 0;
	nodes.has_host &= !e->has_vms;
	if (lost_server_remove(&nodes, &r->changes) != 0) {
		cli_complain("out of memory");
		return STATUS_REFUSED;
	}
	enum status status = cli_connect(cli);
	if (status == STATUS_DONE && r->lost.manager_id != 0 &&
	    member_take_out(cli, r->lost.manager_id, &leader, &err) != 0)
		status = cli_report(&err);
	if (status == STATUS_DONE)
		status = cli_query(cli, query_all(OBJECT_CLUSTER, 0));
	if (status == STATUS_DONE)
		status = revoke_identities(cli, e);
	if (status == STATUS_DONE && e->rotates)
		status = rotation_run(cli, &e->rotation);
	if (status == STATUS_DONE)
		status = rotation_replace_keys(cli);
	if (status == STATUS_DONE && r->changes.n > 0)
		status = removal_submit(cli, r, &e->version);
	if (status != STATUS_DONE)
		cli_complain("the expulsion is unfinished; run the same command again");
	return status;
}

static void print_expulsion(const struct cli *cli, const char *operand, const struct expulsion *e)
{
	json_t *revoked = json_array();
	json_t *warnings = json_array();
	for (uint32_t i = 0; i < e->n_identities; i++)
		json_array_append_new(revoked, json_string(IDENTITY_TEXT(&e->identities[i])));
	if (e->has_vms)
		json_array_append_new(warnings, json_string("its host stays listed until you run `anantactl server remove` "
		                                            "with --stop-vms, which keeps the addresses of its VMs"));
	json_auto_t *result = json_pack("{s:s, s:s, s:I, s:o, s:o, s:o}", "server", operand, "result", "expelled",
	                                "version", (json_int_t)e->version, "revoked", revoked, "issuer",
	                                e->rotates ? rotation_json(&e->rotation) : json_null(), "warnings", warnings);
	if (cli->options->is_json) {
		cli_print_json(TAKE(result));
		return;
	}
	printf("server %s expelled (version %llu)\nrevoked:", operand, (unsigned long long)e->version);
	for (uint32_t i = 0; i < e->n_identities; i++)
		printf(" %s", IDENTITY_TEXT(&e->identities[i]));
	printf("\n");
	if (e->rotates)
		rotation_print(&e->rotation);
	print_warnings(warnings);
}

enum status expel_server(struct cli *cli, const char *operand)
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
