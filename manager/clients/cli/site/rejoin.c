#include "manager/clients/cli/site/rejoin.h"

#include <stdcountof.h>
#include <sys/stat.h>

#include "common/base/scope.h"
#include "manager/clients/cli/shell/call.h"
#include "manager/clients/cli/shell/consent.h"
#include "manager/clients/cli/shell/dispatch.h"
#include "manager/clients/cli/site/cluster.h"
#include "manager/clients/cli/site/facts.h"
#include "manager/clients/cli/site/plan.h"
#include "manager/clients/cli/site/steps.h"

enum { TOKEN_TTL_S = 300 };

// Runs `join`, which does the rest and shows its own plan. It runs in this process, so the token appears in no command
// line.
static enum status run_join(const struct options *o, const json_t *invitation)
{
	static struct options options;
	struct error err = {};
	const char *words[] = { "join",    json_get_text(invitation, "manager"),
		                    "--token", json_get_text(invitation, "token"),
		                    "--yes",   "-o",
		                    "json" };
	const int n_words = (int)(countof(words)) - (o->is_json ? 0 : 2);
	if (options_parse(dispatch_table, n_words, (char **)words, &options, &err) != 0)
		return cli_report(&err);
	options.wait_ms = o->wait_ms;
	return dispatch_run(&options);
}

static enum status replace_manager(const struct options *o, uint64_t listed_id)
{
	SCOPED(cli_fini) struct cli site = {};
	struct error err = {};
	json_auto_t *invitation = nullptr;
	if (listed_id != 0 && site_cluster_remove_manager(listed_id, &err) != 0)
		return cli_report(&err);
	if (site_cluster_connect(SITE_OPERATOR_DIR, &site, &err) != 0)
		return cli_report(&err);
	const enum status status =
		cli_call(&site, "token.create", json_pack("{s:[s], s:i}", "roles", "manager", "ttl", TOKEN_TTL_S), &invitation);
	cli_fini(&site); // `join` makes its own connections
	return status == STATUS_DONE ? run_join(o, invitation) : status;
}

static enum status refuse_rejoin(const struct error *err)
{
	cli_complain("rejoin: %s", err->text);
	return err->code == ERR_UNAVAILABLE || err->code == ERR_TIMEOUT ? STATUS_UNREACHABLE : STATUS_REFUSED;
}

// Runs the steps of the renewal, and then gathers the facts again.
static enum status renew_certificates(const struct options *o, const struct site_request *request,
                                      const struct site_plan *plan, struct site_facts *facts)
{
	struct error err = {};
	struct site_run run = {
		.site = plan->site, .request = request, .facts = facts, .wait_ms = o->wait_ms != 0 ? o->wait_ms : STEPS_SERVE_MS
	};
	fprintf(stderr, "%s gets new certificates, because its own are out of date.\n", plan->site.name);
	for (uint32_t i = 0; i < plan->n_warnings; i++)
		cli_complain("warning: %s", plan->warnings[i]);
	const enum status consent = consent_ask(o, "rejoin", false);
	if (consent != STATUS_DONE)
		return consent;
	umask(022);
	for (uint32_t i = 0; i < plan->n_steps; i++) {
		fprintf(stderr, "[%u/%u] %s\n", i + 1, plan->n_steps, plan->steps[i].text);
		if (steps_run(&run, &plan->steps[i], &err) != 0)
			return refuse_rejoin(&err);
		if (run.warning.code != 0)
			cli_complain("warning: %s", run.warning.text);
	}
	facts_fini(facts);
	return facts_gather(request, facts, &err) == 0 ? STATUS_DONE : refuse_rejoin(&err);
}

static enum status run_rejoin(const struct options *o, struct site_facts *facts)
{
	static struct site_plan renewal;
	struct error err = {};
	const char *reason = nullptr;
	// `cluster recover` needs the same facts.
	const struct site_request request = { .verb = SITE_RECOVER, .authority = options_get(o, "--authority") };
	if (facts_gather(&request, facts, &err) != 0 || site_plan_renewal(facts, &renewal, &err) != 0)
		return refuse_rejoin(&err);
	const bool renews = renewal.n_steps > 0;
	const enum status status = renews ? renew_certificates(o, &request, &renewal, facts) : STATUS_DONE;
	if (status != STATUS_DONE)
		return status;
	if (site_plan_check_rejoin(facts, &reason, &err) != 0)
		return refuse_rejoin(&err);
	if (reason != nullptr && o->is_json)
		cli_print_json(json_pack("{s:s, s:s}", "name", facts->site.name, "result", renews ? "done" : "unchanged"));
	else if (reason != nullptr)
		printf("Nothing %sneeds to change: %s.\n", renews ? "else " : "", reason);
	if (reason != nullptr)
		return STATUS_DONE;
	fprintf(stderr, "%s gets a new manager, which copies the site's state. Traffic is not affected.\n",
	        facts->site.name);
	const enum status consent = consent_ask(o, "rejoin", false);
	return consent == STATUS_DONE ? replace_manager(o, facts->cluster.listed_id) : consent;
}

enum status rejoin_server(struct cli *cli, const char *operand)
{
	static struct site_facts facts;
	if (cli->options->managers != nullptr || cli->options->tls_dir != nullptr) {
		cli_complain("rejoin: it acts on this machine, and takes neither --managers nor --tls");
		return STATUS_USAGE;
	}
	const enum status status = run_rejoin(cli->options, &facts);
	facts_fini(&facts);
	return status;
}
