// anantactl init, join, reset, upgrade and cluster recover: gather the facts, plan, show the plan, and carry it out.
#include <signal.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/scope.h"
#include "common/model/value_text.h"
#include "manager/clients/cli/doctor/local_bgp.h"
#include "manager/clients/cli/pki/ca_names.h"
#include "manager/clients/cli/routers/password_options.h"
#include "manager/clients/cli/shell/command.h"
#include "manager/clients/cli/shell/consent.h"
#include "manager/clients/cli/shell/polling.h"
#include "manager/clients/cli/site/facts.h"
#include "manager/clients/cli/site/filters.h"
#include "manager/clients/cli/site/rejoin.h"
#include "manager/clients/cli/site/request.h"
#include "manager/clients/cli/site/steps.h"
#include "manager/clients/cli/shell/shared_rows.h"
#include "manager/clients/cli/site/system.h"

enum { DRAIN_MS = 30000, SESSIONS_MS = 10000 };

static const char *const verbs[] = { "init", "join", "reset", "cluster recover", "upgrade" };

static enum status status_of(const struct error *err)
{
	return err->code == ERR_UNAVAILABLE || err->code == ERR_TIMEOUT ? STATUS_UNREACHABLE : STATUS_REFUSED;
}

// ---- showing ----

static void print_bgp(const struct fabric *f, FILE *out)
{
	json_auto_t *bgp = fabric_make_bgp_summary(f);
	const json_t *communities = json_object_get(bgp, "communities");
	const json_t *peers = json_object_get(bgp, "peers");
	if (f->uses_own_daemon)
		fputs("\nbgp        by this machine's own routing daemon", out);
	if (f->as != 0)
		fprintf(out, "\nbgp        AS %u%s", (uint32_t)f->as,
		        f->password[0] != '\0' || f->awaits_password ? ", with a password" : "");
	for (size_t i = 0; i < json_array_size(communities); i++)
		fprintf(out, "%s %s", i == 0 ? ", communities" : "", json_string_value(json_array_get(communities, i)));
	for (size_t i = 0; i < json_array_size(peers); i++) {
		const json_t *peer = json_array_get(peers, i);
		fprintf(out, "\npeer       %s, AS %u",
		        json_get_text(peer, json_given(peer, "address") != nullptr ? "address" : "interface"),
		        (uint32_t)json_get_number(peer, "as"));
	}
}

static void print_plan(const struct site_plan *p, const struct fabric *fabric, FILE *out)
{
	if (p->site.stage == SITE_ABSENT)
		return;
	fprintf(out, "machine    %s\nroles      %s\ninterface  %s", p->site.name, JOIN_ROLES_TEXT(p->site.roles),
	        cli_shown(p->site.interface));
	if (p->site.uplinks[1][0] != '\0')
		fprintf(out, " and %s", cli_shown(p->site.uplinks[1]));
	if (site_is_dedicated(&p->site))
		fputs(" (dedicated)", out);
	for (int i = 0; i < 2; i++)
		if (p->site.addresses[i].is_set)
			fprintf(out, ", %s", IP_PREFIX_TEXT(&p->site.addresses[i].prefix));
	for (uint32_t i = 0; i < p->site.n_prefixes; i++)
		fprintf(out, "%s%s", i == 0 ? "\nprefixes   " : ", ", IP_PREFIX_TEXT(&p->site.prefixes[i]));
	print_bgp(fabric, out);
	fputs(site_plan_has_changes(p) ? "\n\nThis will:\n" : "\n\nNothing needs to change.\n", out);
	for (uint32_t i = 0; i < p->n_steps; i++)
		if (p->steps[i].kind != STEP_WAIT)
			fprintf(out, "  %s\n", p->steps[i].text);
	fputc('\n', out);
	(void)fflush(out);
}

static void add_warning(json_t *report, const char *text)
{
	cli_complain("warning: %s", text);
	json_array_append_new(json_object_get(report, "warnings"), json_string(cli_shown(text)));
}

static json_t *begin_report(const struct site_plan *p)
{
	json_t *report = p->site.stage != SITE_ABSENT ? site_summary(&p->site) : json_object();
	json_t *changes = json_array();
	for (uint32_t i = 0; i < p->n_steps; i++)
		if (p->steps[i].kind != STEP_WAIT)
			json_array_append_new(changes, json_string(cli_shown(p->steps[i].text)));
	json_object_update_new(report,
	                       json_pack("{s:o, s:[], s:[], s:n}", "changes", changes, "warnings", "next", "backup"));
	for (uint32_t i = 0; i < p->n_warnings; i++)
		add_warning(report, p->warnings[i]);
	return report;
}

static void list_next(const struct site_run *run, json_t *next)
{
	const struct site *s = &run->site;
	char server[IP_ENDPOINT_TEXT_BYTES] = "SERVER:8080";
	if (!site_verb_sets_up(run->request->verb) || run->request->restore != nullptr) {
		json_array_append_new(next, json_string("anantactl status"));
		if (run->request->verb == SITE_UPGRADE)
			json_array_append_new(next, json_string("anantactl cluster finalize"));
		else if (!run->facts->cluster.has_leader || run->request->restore != nullptr)
			json_array_append_new(next, json_string("anantactl server replace LOST-SERVER"));
		return;
	}
	if (s->is_founder && run->request->announces_by_bgp && !join_roles_have(s->roles, JOIN_MUX)) {
		json_array_append_new(next, json_string("anantactl token create --roles manager --uses 2"));
		json_array_append_new(next, json_string("anantactl token create --roles mux --uses MUXES"));
		json_array_append_new(
			next, json_string("anantactl token create --roles agent --uses HOSTS --prefixes ADDRESSES-OF-VMS"));
		return;
	}
	if (join_roles_have(s->roles, JOIN_AGENT))
		ip_endpoint_format(&site_address(s, strchr(s->pool, ':') != nullptr && strchr(s->pool, '.') == nullptr)->addr,
		                   8080, server);
	if (s->is_founder)
		json_array_append_new(next, json_sprintf("anantactl vip create web --port 80 --to %s%s", server,
		                                         s->pool[0] != '\0' ? "" : " --address UNUSED-ADDRESS"));
	json_array_append_new(next, json_string(s->is_founder ? "anantactl token create" : "anantactl status"));
}

static void print_console(const struct site *s)
{
	printf("\nThe console and the HTTP API are at %s\n"
	       "Browsers and `curl --cacert` trust it with a copy of %s/ca.crt. For a link that signs in, run%s:\n"
	       "  anantactl console\n",
	       SITE_GATEWAY_URL_TEXT(s), site_roles[JOIN_GATEWAY].tls_dir,
	       join_roles_have(s->roles, JOIN_MANAGER) ? "" : " on a manager");
}

// Returns true if this run of `init` has turned locators on.
static bool has_enabled_locators(const struct site_run *run)
{
	const struct site_request *r = run->request;
	return r->verb == SITE_INIT && r->announces_by_bgp && r->restore == nullptr &&
	       run->facts->site.stage != SITE_MEMBER;
}

static void print_locators(void)
{
	puts("\nPrivate networks use locators. They need `join --prefixes` on each host, and routers with\n"
	     "`router config --network-prefixes` and without strict uRPF. To give each member a route instead, run:\n"
	     "  anantactl settings set networks.locators=false");
}

static void print_bgp_password(void)
{
	puts("\nThe routers need the BGP password in " SITE_BGP_PASSWORD ". On a manager, `anantactl router config`\n"
	     "prints their configuration with it. Machines get it when they join.");
}

static void print_outcome(const struct site_run *run)
{
	const enum site_verb verb = run->request->verb;
	const char *name = run->site.name;
	if (verb == SITE_RESET && run->facts->site.stage == SITE_ABSENT)
		puts("This machine is not part of a site.");
	else if (verb == SITE_RESET)
		printf("\n%s is reset. `anantactl init` or `join` sets it up again.\n", name);
	else if (verb == SITE_UPGRADE)
		printf("\n%s runs the installed programs. When all servers do, run on a manager:\n", name);
	else if (verb == SITE_RECOVER && run->facts->cluster.has_leader)
		puts("The managers have a leader, so the site takes changes. Next:");
	else if (verb == SITE_RECOVER)
		printf("\nThe site takes changes again, and %s has its only manager. If a lost server comes back, it forwards "
		       "again, and `anantactl rejoin` there gives it a new manager. Next:\n",
		       name);
	else if (run->request->restore != nullptr)
		printf("\nThe site is restored on %s. Next, replace each of the other servers:\n", name);
	else if (run->site.is_founder)
		printf("\n%s is ready. Next, create a VIP or add a machine:\n", name);
	else
		printf("\n%s is ready. Next%s:\n", name,
		       join_roles_have(run->site.roles, JOIN_MANAGER) ? "" : ", on a manager");
}

static void print_end(const struct site_run *run, const json_t *next)
{
	print_outcome(run);
	for (size_t i = 0; i < json_array_size(next); i++)
		printf("  %s\n", json_string_value(json_array_get(next, i)));
	if (has_enabled_locators(run))
		print_locators();
	if (run->request->verb == SITE_INIT && run->facts->site.stage != SITE_MEMBER && system_is_used(SITE_BGP_PASSWORD))
		print_bgp_password();
	if (site_verb_sets_up(run->request->verb) && join_roles_have(run->site.roles, JOIN_GATEWAY))
		print_console(&run->site);
}

static void warn_if_context_is_hidden(json_t *report)
{
	struct context c;
	struct error err = {};
	if (getenv("ANANTA_MANAGERS") != nullptr || getenv("ANANTA_TLS") != nullptr)
		add_warning(report, "ANANTA_MANAGERS and ANANTA_TLS come before this machine's context; unset them to use it");
	else if (context_find(&c, &err) != 0 || strcmp(c.dir, SITE_DIR) != 0)
		add_warning(report, "your own context comes before this machine's; see `anantactl context show`");
}

static void warn_if_ca_excludes_gateway(const struct site *s, json_t *report)
{
	char host[SERVER_NAME_BYTES];
	struct error warning = {};
	SCOPED_MEMORY char *authorities = nullptr;
	server_names_of_url(SITE_GATEWAY_URL_TEXT(s), host);
	if (credentials_read_text(site_roles[JOIN_GATEWAY].tls_dir, "ca.crt", &authorities, &warning) != 0 ||
	    name_constraints_allow(NAME_CONSTRAINTS_TEXT(authorities), host))
		return;
	error_set(&warning, ERR_INVALID,
	          "the site's CA is not valid for %s, so browsers and curl refuse this gateway. `anantactl pki rotate "
	          "--new-ca` on a manager makes one for all gateways",
	          host);
	add_warning(report, warning.text);
}

static void warn_of_filter(json_t *report, const char *fault)
{
	char text[384];
	if (fault == nullptr)
		return;
	text_format(text, sizeof text,
	            "%s. Open that filter, or give each VIP the field \"serve\": \"holder\", by `--serve holder` in "
	            "`anantactl vip create` or `vip set`",
	            fault);
	add_warning(report, text);
}

static void test_filters(const struct site *s, FILE *progress, json_t *report)
{
	fputs("testing whether tunnels and direct replies pass\n", progress);
	(void)fflush(progress);
	const struct filter_findings f = filters_test(s);
	warn_of_filter(report, f.tunnels);
	warn_of_filter(report, f.replies);
	if (f.doubt != nullptr)
		fprintf(progress, "Direct replies could not be tested, because %s. If clients fail, run `anantactl doctor`.\n",
		        f.doubt);
}

// One session is enough to serve, so the others only get a warning.
static void test_sessions(FILE *progress, json_t *report)
{
	struct error fault;
	struct polling polling = polling_begin(100, 500, SESSIONS_MS);
	uint32_t n_up;
	do
		n_up = local_bgp_count_sessions(&fault);
	while (fault.code != 0 && polling_pause(&polling));
	fprintf(progress, "%u BGP session%s up\n", n_up, n_up == 1 ? " is" : "s are");
	json_object_set_new(report, "bgp_sessions_up", json_integer(n_up));
	if (fault.code == 0)
		return;
	(void)local_bgp_find_missing_password(&fault);
	add_warning(report, fault.text);
}

// ---- running ----

static enum status confirm_plan(const struct options *o, const struct site_request *r, const struct site_plan *p)
{
	if (!site_plan_has_changes(p))
		return STATUS_DONE;
	if (!options_has(o, "--yes") && consent_can_ask() && (o->is_json || !isatty(STDOUT_FILENO)))
		print_plan(p, &r->fabric, stderr);
	return consent_ask(o, verbs[r->verb], r->verb == SITE_RESET);
}

static enum status run_steps(struct site_run *run, const struct site_plan *p, FILE *progress, json_t *report)
{
	const enum site_verb verb = run->request->verb;
	umask(022);
	signal(SIGHUP, SIG_IGN);
	for (uint32_t i = 0; i < p->n_steps; i++) {
		struct error err = {};
		if ((p->steps[i].roles & ~run->site.roles) != 0)
			continue; // another machine has become the third manager meanwhile
		fprintf(progress, "[%u/%u] %s\n", i + 1, p->n_steps, p->steps[i].text);
		(void)fflush(progress);
		const int code = steps_run(run, &p->steps[i], &err);
		if (run->warning.code != 0)
			add_warning(report, run->warning.text);
		if (code == 0)
			continue;
		cli_complain("%s: %s", verbs[verb], err.text);
		json_object_set_new(report, "error", json_string(cli_shown(err.text)));
		if (run->site.stage == SITE_ABSENT)
			cli_complain("nothing was changed");
		else
			cli_complain("run the same command again to continue%s",
			             site_verb_sets_up(verb) ? ", or `anantactl reset` to undo it" : "");
		return status_of(&err);
	}
	if (site_verb_sets_up(verb) && run->site.bird_roles != 0)
		test_sessions(progress, report);
	if (verb == SITE_JOIN && !run->facts->is_pod && !site_is_dedicated(&run->site) &&
	    join_roles_have(run->site.roles, JOIN_AGENT))
		test_filters(&run->site, progress, report);
	if (verb != SITE_RESET) {
		if (!run->facts->is_pod)
			warn_if_context_is_hidden(report);
		list_next(run, json_object_get(report, "next"));
		if (join_roles_have(run->site.roles, JOIN_GATEWAY)) {
			json_object_set_new(report, "console", json_string(SITE_GATEWAY_URL_TEXT(&run->site)));
			warn_if_ca_excludes_gateway(&run->site, report);
		}
	}
	return STATUS_DONE;
}

static enum status carry_out(const struct options *o, struct site_run *run, const struct site_plan *p)
{
	const bool is_dry = options_has(o, "--dry-run");
	const bool has_changes = site_plan_has_changes(p);
	if (!o->is_json)
		print_plan(p, &run->request->fabric, stdout);
	json_auto_t *report = begin_report(p);
	json_object_set_new(report, "bgp", fabric_make_bgp_summary(&run->request->fabric));
	enum status status = has_changes ? STATUS_CHANGES : STATUS_DONE;
	const char *result = has_changes ? "planned" : "unchanged";
	if (!is_dry)
		status = confirm_plan(o, run->request, p);
	if (!is_dry && status == STATUS_DONE) {
		status = run_steps(run, p, o->is_json ? stderr : stdout, report);
		if (status != STATUS_DONE)
			result = "failed";
		else if (has_changes)
			result = "done";
	}
	json_object_set_new(report, "result", json_string(result));
	if (run->backup_dir[0] != '\0')
		json_object_set_new(report, "backup", json_string(run->backup_dir));
	if (o->is_json)
		cli_print_json(json_incref(report));
	else if (status == STATUS_DONE && (!is_dry || p->n_steps == 0))
		print_end(run, json_object_get(report, "next"));
	if (!o->is_json && run->backup_dir[0] != '\0')
		printf("The backup is in %s. It holds private keys.\n", run->backup_dir);
	return status;
}

// Previews the join at the managers, or else marks it as one through the uplink. A new machine with a dedicated NIC may
// have no other way to the managers. If an earlier attempt has started the machine's program, their answer would come
// through that program, and prove nothing.
static int ask_managers(const struct site *site, const struct site_facts *facts, const struct invitation *i,
                        struct site_request *r, struct error *err)
{
	if (!site_is_dedicated(site) || site_certified_roles(facts) != 0)
		return membership_preview(site, facts, i, r, err);
	if (!ip_addr_is_unspecified(&facts->source) && !facts->roles[fabric_role(r->roles)].has_config) {
		const int code = membership_preview(site, facts, i, r, err);
		if (code != ERR_UNAVAILABLE)
			return code;
	}
	*err = (struct error){};
	r->joins_through_uplink = true;
	return 0;
}

// Root plans under the lock, so that the facts still hold when the steps run.
static int make_plan(const struct options *o, struct site_request *r, const struct invitation *i,
                     struct site_facts *facts, struct site_plan *plan, struct error *err)
{
	struct site site;
	const bool locks = geteuid() == 0 && !options_has(o, "--dry-run");
	if (locks)
		TRY(system_lock(err));
	TRY(facts_gather(r, facts, err));
	if (r->verb == SITE_JOIN) {
		facts->is_other_cluster = membership_is_elsewhere(facts, i);
		TRY(site_plan_identify(r, facts, &site, err));
		TRY(ask_managers(&site, facts, i, r, err));
	}
	if (site_verb_sets_up(r->verb))
		facts_gather_fabric(r, facts);
	return site_plan_make(r, facts, plan, err);
}

static enum status run_verb(const struct options *o, enum site_verb verb, const char *manager)
{
	struct error err = {};
	struct site_request request = { .verb = verb };
	struct invitation invitation = {};
	SCOPED(facts_fini) struct site_facts facts = {};
	struct site_plan plan = {};
	const uint32_t default_wait_ms = verb == SITE_RESET ? DRAIN_MS : STEPS_SERVE_MS;
	int code = request_read(o, &request, &err);
	if (code == 0 && verb == SITE_JOIN)
		code = request_read_invitation(o, manager, &request, &invitation, &err);
	if (code == 0)
		code = make_plan(o, &request, &invitation, &facts, &plan, &err);
	if (code != 0) {
		cli_complain("%s: %s", verbs[verb], err.text);
		return err.code == ERR_INVALID ? STATUS_USAGE : status_of(&err);
	}
	struct site_run run = { .site = plan.site,
		                    .request = &request,
		                    .facts = &facts,
		                    .invitation = verb == SITE_JOIN ? &invitation : nullptr,
		                    .wait_ms = o->wait_ms != 0 ? o->wait_ms : default_wait_ms };
	return carry_out(o, &run, &plan);
}

static enum status init_site(struct cli *cli, const char *operand)
{
	return run_verb(cli->options, SITE_INIT, nullptr);
}

static enum status join_site(struct cli *cli, const char *manager)
{
	return run_verb(cli->options, SITE_JOIN, manager);
}

static enum status reset_machine(struct cli *cli, const char *operand)
{
	return run_verb(cli->options, SITE_RESET, nullptr);
}

static enum status upgrade_machine(struct cli *cli, const char *operand)
{
	return run_verb(cli->options, SITE_UPGRADE, nullptr);
}

static enum status recover_cluster(struct cli *cli, const char *operand)
{
	return run_verb(cli->options, SITE_RECOVER, nullptr);
}

// clang-format off
#define OPTION_ADDRESS_OF_INIT \
	OPTION("--address", "ADDRESS[,ADDRESS]", VALUE_TEXT, "its own addresses. By default a stable one of each family", \
	       .is_list = true)
#define OPTION_NAME_OF_INIT \
	OPTION("--name", "NAME", VALUE_TEXT, "the machine's name in the site. By default its host name")
#define OPTION_PORT OPTION("--port", "N", VALUE_TEXT, "the gateway's HTTPS port (default: 8443)")
#define OPTION_VM_PREFIXES \
	OPTION("--prefixes", "PREFIX,...", VALUE_TEXT, \
	       "the addresses of this host's VMs, which it announces and may attach", .is_list = true)
#define OPTION_XDP FLAG("--xdp", "let the mux forward by XDP, where the interface's driver allows it")
#define OPTIONS_OF_BGP \
	OPTION("--as", "N", VALUE_TEXT, "the AS number of the mux, or else of the agent. It makes Ananta run BIRD"), \
	OPTION("--peer", "ADDRESS,...", VALUE_TEXT, "the routers, unless the links are unnumbered", .is_list = true), \
	OPTION("--peer-as", "N,...", VALUE_TEXT, "the routers' AS number, or one for each", .is_list = true), \
	OPTIONS_BGP_PASSWORD, \
	OPTION("--communities", "COMMUNITY,...", VALUE_TEXT, \
	       "BGP communities for its routes, such as 65001:100 or no-export", \
	       .is_list = true, .words = WORDS_OF_COMMUNITIES), \
	OPTION("--bfd-ms", "N", VALUE_TEXT, "the interval of BFD (default: 100). 0 turns BFD off"), \
	FLAG("--own-daemon", "leave BGP to the machine's own routing daemon, which imports Ananta's kernel table")

const struct command site_commands[] = {
	{ "init", nullptr, CHANGES, TOPIC_SERVERS,
	  "make this machine a new site: certificate authority, manager, mux, agent and gateway",
	  "init --pool 192.0.2.240/28", .run = init_site,
	  OPTIONS(OPTION_NAME_OF_INIT,
	          OPTION("--interface", "NAME", VALUE_TEXT,
	                 "by default the one in the pool's subnet, or that of the default route"),
	          OPTION_DRY_RUN,
	          OPTION("--authority", "DIR", VALUE_TEXT,
	                 "the directory with the site's ca.key and ca.crt. By default a new CA is created"),
	          OPTION_PORT, OPTION_ADDRESS_OF_INIT, OPTION_NO_PROMPT,
	          OPTION("--roles", "ROLE,...", VALUE_TEXT, "manager, mux, agent or gateway. By default all",
	                 .is_list = true, .words = WORDS_OF_ROLES),
	          OPTION("--pool", "ADDRESSES,...", VALUE_TEXT,
	                 "unused addresses for the pool \"default\": prefixes, ranges A-B or single ones", .is_list = true),
	          OPTION("--restore", "FILE", VALUE_TEXT, "bring a lost site back from this file of `cluster backup`"),
	          OPTION_OLD_CERTIFICATES, OPTION_CA_NAMES,
	          OPTION("--announce", "HOW", VALUE_TEXT,
	                 "how a new site announces VIPs: bgp, which also turns locators on, or segment (default: segment, "
	                 "unless this machine has BGP)",
	                 .words = "bgp|segment"),
	          OPTION_VM_PREFIXES, OPTION_XDP, OPTIONS_OF_BGP) },
	{ "join", nullptr, CHANGES, TOPIC_SERVERS, "add this machine to a site, with a token from `token create`",
	  "join 192.0.2.11:7400 --token-file token.txt", .run = join_site, OPERANDS(OPERAND("MANAGER", VALUE_TEXT)),
	  OPTIONS(OPTION_NAME_OF_INIT,
	          OPTION("--interface", "NAME", VALUE_TEXT, "by default the one that leads to the manager"),
	          OPTION_DRY_RUN, OPTION_PORT, OPTION_ADDRESS_OF_INIT, OPTION_NO_PROMPT,
	          OPTION("--roles", "ROLE,...", VALUE_TEXT, "manager, mux, agent or gateway. By default the token's roles",
	                 .is_list = true, .words = WORDS_OF_ROLES),
	          OPTION("--token", "TOKEN", VALUE_TEXT, "the token from `token create`"),
	          OPTION("--token-file", "FILE", VALUE_TEXT, "a file with the token, or \"-\" for standard input"),
	          OPTION("--uplink", "NIC[,NIC]", VALUE_TEXT,
	                 "a NIC for the mux or the agent alone, or two routed links, by name or PCI address. --address "
	                 "then gives it a new address, with its prefix length", .is_list = true),
	          OPTION("--link-address", "ADDRESS/LENGTH,...", VALUE_TEXT,
	                 "the addresses of two links, in their order. Without them, the links are unnumbered",
	                 .is_list = true),
	          OPTION("--gateway", "ADDRESS,...", VALUE_TEXT, "the uplink's routers (default: the peers)",
	                 .is_list = true),
	          OPTION("--mtu", "N", VALUE_TEXT, "the MTU of the uplink's network (default: 1600)"),
	          OPTION("--vlan", "N", VALUE_TEXT, "the VLAN tag of the uplink's frames"),
	          OPTION_VM_PREFIXES, OPTION_XDP, OPTIONS_OF_BGP) },
	{ "rejoin", nullptr, CHANGES, TOPIC_SERVERS,
	  "give this server a new manager, after its own was removed or has lost its data, or renew its certificates",
	  "rejoin", .run = rejoin_server, OPTIONS(OPTION_NO_PROMPT, OPTION_SITE_AUTHORITY) },
	{ "reset", nullptr, CHANGES, TOPIC_SERVERS, "take this machine out of its site, and undo `init` or `join`",
	  "reset --yes", .run = reset_machine, OPTIONS(OPTION_DRY_RUN, OPTION_YES) },
	{ "upgrade", nullptr, CHANGES, TOPIC_SERVERS,
	  "restart this machine's programs one by one, after new packages are installed", "upgrade", .run = upgrade_machine,
	  OPTIONS(OPTION_DRY_RUN, OPTION_NO_PROMPT) },
	{ "cluster", "recover", CHANGES, TOPIC_SITE,
	  "go on with this machine's manager alone, after the majority of the managers is lost", "cluster recover",
	  .run = recover_cluster, OPTIONS(OPTION_DRY_RUN, OPTION_NO_PROMPT) },
	{ 0 },
};
// clang-format on
