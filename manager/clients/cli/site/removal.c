#include "manager/clients/cli/site/removal.h"

#include <signal.h>
#include <stdcountof.h>
#include <string.h>
#include <sys/stat.h>

#include "manager/clients/cli/shell/polling.h"
#include "manager/clients/cli/shell/consent.h"
#include "manager/clients/cli/site/facts.h"
#include "manager/clients/cli/site/plan.h"
#include "manager/clients/cli/site/site.h"
#include "manager/clients/cli/site/steps.h"
#include "manager/clients/cli/site/system.h"
#include "manager/clients/rpc/access_client.h"

enum { ELECTION_MS = 3000, SILENCE_MS = 10000 }; // the leader needs a few seconds to miss a machine that has lost power

// ---- a site without a leader ----

static enum status find_leader(struct cli *cli, struct cluster_view *view)
{
	struct polling polling = polling_begin(100, 500, ELECTION_MS);
	enum status status = cli_read_managers(cli);
	while (status == STATUS_DONE) {
		status = cli_ask_managers(cli, view);
		if (cluster_view_leader(view) != nullptr || !polling_pause(&polling))
			break;
	}
	return status;
}

// Runs the steps of `cluster recover`. They make no keys, so the restricted OpenSSL of a connected command suffices.
static int recover_site(struct error *err)
{
	static struct site_facts facts;
	static struct site_plan plan;
	const struct site_request request = { .verb = SITE_RECOVER };
	int code = system_lock(err);
	if (code == 0)
		code = facts_gather(&request, &facts, err);
	if (code == 0)
		code = site_plan_make(&request, &facts, &plan, err);
	struct site_run run = { .site = plan.site, .request = &request, .facts = &facts, .wait_ms = STEPS_SERVE_MS };
	umask(022);
	signal(SIGHUP, SIG_IGN);
	for (uint32_t i = 0; code == 0 && i < plan.n_steps; i++)
		code = steps_run(&run, &plan.steps[i], err);
	facts_fini(&facts);
	return code;
}

// If the lost server had the only vote, nothing can be removed until this machine's manager goes on alone.
enum status removal_ensure_leader(struct cli *cli, struct cluster_view *view)
{
	struct error err = {};
	const enum status status = find_leader(cli, view);
	if (status != STATUS_DONE || cluster_view_leader(view) != nullptr || cluster_view_best(view)->id == 0)
		return status;
	if (strcmp(cli->context.dir, SITE_DIR) != 0) {
		cli_complain("the managers have no leader; run this command as root on a surviving server");
		return STATUS_UNREACHABLE;
	}
	const struct replica_view *hidden = cluster_view_hidden_leader(view);
	if (hidden != nullptr) {
		cli_complain("manager %llu leads, but does not answer at %s: %s", (unsigned long long)hidden->info.id,
		             hidden->info.api, hidden->err.text);
		return STATUS_UNREACHABLE;
	}
	cli_complain("the managers have no leader, so the manager of this machine must go on without the others. The "
	             "site loses any change that it has not received");
	const enum status consent = consent_ask(cli->options, "server", true);
	if (consent != STATUS_DONE)
		return consent;
	if (recover_site(&err) != 0) {
		cli_complain("cluster recover: %s", err.text);
		return STATUS_UNREACHABLE;
	}
	return find_leader(cli, view);
}

// ---- the lost server ----

static enum status find_gateway(struct cli *cli, struct removal *r)
{
	struct access_reply reply;
	struct error err = {};
	if (access_client_ask(cli->client, &(struct access_request){ .step = ACCESS_GATEWAYS }, &reply, &err) != 0)
		return cli_report(&err);
	for (uint32_t i = 0; i < reply.n_gateways; i++)
		r->has_gateway |= strcmp(reply.gateways[i].name, r->lost.name) == 0;
	access_reply_fini(&reply);
	return STATUS_DONE;
}

enum status removal_find_server(struct cli *cli, const char *operand, struct removal *r)
{
	static const enum object_kind kinds[] = { OBJECT_MUX, OBJECT_HOST, OBJECT_TOKEN, OBJECT_STANDING };
	enum status status = cli_query(cli, query_all(OBJECT_MANAGER, 0));
	for (size_t i = 0; status == STATUS_DONE && i < countof(kinds); i++)
		status = cli_query_more(cli, query_all(kinds[i], 0));
	if (status != STATUS_DONE)
		return status;
	const bool is_listed = lost_server_find(&cli->state, operand, &r->lost);
	const struct lineage *lineage = &cluster_view_best(&r->managers)->lineage;
	if (!is_listed)
		r->lost = (struct lost_server){};
	if (lost_server_find_former(&cli->state, lineage, operand, &r->lost) || is_listed)
		return find_gateway(cli, r);
	if (r->accepts_removed) {
		const bool is_removed = lost_server_find_removed(&cli->state, operand, &r->lost);
		status = find_gateway(cli, r);
		if (status != STATUS_DONE || is_removed || r->has_gateway)
			return status;
	}
	cli_complain("the site has no server \"%s\"; give a name from `anantactl host list` or `mux list`, or an address "
	             "from `cluster status`",
	             cli_shown(operand));
	return STATUS_REFUSED;
}

// The leader refuses to remove a node until it has noticed that the node's connection is dead.
enum status removal_submit(struct cli *cli, const struct removal *r, uint64_t *ret_version)
{
	struct error err = {};
	struct polling polling = polling_begin(250, 1000, SILENCE_MS);
	int code;
	do {
		err = (struct error){};
		code = client_command(cli->client, &r->changes, ret_version, &err);
	} while (code == ERR_CONFLICT && polling_pause(&polling));
	return code == 0 ? STATUS_DONE : cli_report(&err);
}
