#include "manager/cli/site/rejoin.h"

#include "manager/cli/shell/call.h"
#include "manager/cli/shell/consent.h"
#include "manager/cli/shell/dispatch.h"
#include "manager/cli/site/cluster.h"
#include "manager/cli/site/facts.h"
#include "manager/cli/site/plan.h"
#include "manager/cli/site/system.h"

enum { TOKEN_TTL_S = 300 };

static int remove_old_manager(uint64_t id, struct error *err)
{
	char text[24];
	(void)text_format(text, sizeof text, "%llu", (unsigned long long)id);
	return id != 0 ? site_cluster_run(WORDS("cluster", "remove", text), err) : 0;
}

// `join` does the rest, and shows its own plan. It runs in this process, so the token appears in no command line.
static enum status run_join(const struct options *o, const json_t *invitation)
{
	static struct options options;
	struct error err = { 0 };
	const char *words[] = { "join",    json_get_text(invitation, "manager"),
		                    "--token", json_get_text(invitation, "token"),
		                    "--yes",   "-o",
		                    "json" };
	const int n_words = (int)(sizeof words / sizeof *words) - (o->is_json ? 0 : 2);
	if (options_parse(dispatch_table, n_words, (char **)words, &options, &err) != 0)
		return cli_report(&err);
	options.wait_ms = o->wait_ms;
	return dispatch_run(&options);
}

static enum status replace_manager(const struct options *o, uint64_t listed_id)
{
	struct cli site = { 0 };
	struct error err = { 0 };
	json_t *invitation = NULL;
	enum status status;
	if (remove_old_manager(listed_id, &err) != 0 || site_cluster_connect(SITE_OPERATOR_DIR, &site, &err) != 0)
		status = cli_report(&err);
	else
		status = cli_call(&site, "token.create", json_pack("{s:[s], s:i}", "roles", "manager", "ttl", TOKEN_TTL_S),
		                  &invitation);
	cli_fini(&site);
	if (status == STATUS_DONE)
		status = run_join(o, invitation);
	json_decref(invitation);
	return status;
}

enum status rejoin_server(struct cli *cli, const char *operand)
{
	static struct site_facts facts;
	struct error err = { 0 };
	const char *reason = NULL;
	const struct site_request request = { .verb = SITE_RECOVER }; // needs the same facts
	if (cli->options->managers != NULL || cli->options->tls_dir != NULL) {
		cli_complain("rejoin: it acts on this machine, and takes neither --managers nor --tls");
		return STATUS_USAGE;
	}
	int code = facts_gather(&request, &facts, &err);
	if (code == 0)
		code = site_plan_check_rejoin(&facts, &reason, &err);
	facts_fini(&facts);
	if (code != 0) {
		cli_complain("rejoin: %s", err.text);
		return code == ERR_UNAVAILABLE ? STATUS_UNREACHABLE : STATUS_REFUSED;
	}
	if (reason != NULL && cli->options->is_json)
		cli_print_json(json_pack("{s:s, s:s}", "name", facts.site.name, "result", "unchanged"));
	else if (reason != NULL)
		printf("Nothing needs to change: %s.\n", reason);
	if (reason != NULL)
		return STATUS_DONE;
	fprintf(stderr, "%s gets a new manager, which copies the site's state. Traffic is not affected.\n",
	        facts.site.name);
	const enum status consent = consent_ask(cli->options, "rejoin", false);
	return consent == STATUS_DONE ? replace_manager(cli->options, facts.cluster.listed_id) : consent;
}
