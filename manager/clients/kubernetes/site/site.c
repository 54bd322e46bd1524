#include "manager/clients/kubernetes/site/site.h"

#include <signal.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "common/base/scope.h"
#include "common/io/os/clock.h"
#include "common/io/os/log.h"
#include "common/io/os/pod.h"
#include "common/io/os/program.h"
#include "common/model/value_text.h"
#include "manager/clients/kubernetes/api/answer.h"
#include "manager/clients/kubernetes/pods/usage.h"
#include "manager/clients/kubernetes/site/round.h"

#define NAME "ananta-kubernetes site"
#define PROBLEM_FILE "problem" // empty while the node is a working member

enum { MUXES_WANTED = 16 }; // each mux sends hellos to all others
enum { LINKED_SUBSCRIBERS_MAX = 100 }; // a manager accepts only 500 connections of operators
enum { RETAINED_S = 600 }; // for the controller to bring the old addresses into a new site
enum {
	WAIT_MS = 250,
	MS_PER_NODE = 200,
	WATCH_MS = 500, // between two readings of the kubelets' Leases
	SETTLED_MS = 5000,
	RETRY_LONGEST_MS = 16000,
	ADDRESSES_BYTES = 2 * IP_ADDR_TEXT_BYTES
};

static const char usage[] = "usage: " NAME " NODE | --ready | --check-config FILE\n"
							"In the Helm chart's pod: makes the Node a server of a site that runs in the cluster.\n"
							"--ready fails, with the cause, unless the node is a working member.\n"
							"--check-config checks the site.json of the chart's ConfigMap.\n";

// ---- the steps ----

static int claim_secret(struct site_round *r, const char *id, const char *founder, struct error *err)
{
	char api[IP_ENDPOINT_TEXT_BYTES];
	json_t *record =
		json_pack("{s:s, s:s, s:s}", "id", id, "founder", founder, "managers", site_node_api(&r->own, api));
	json_t *retained = json_object_get(r->record, "retained");
	if (json_object_size(retained) > 0)
		json_object_update_new(record, json_pack("{s:O, s:I}", "retained", retained, "retained_until",
		                                         (json_int_t)clock_ms(CLOCK_REALTIME) / 1000 + RETAINED_S));
	json_decref(r->record);
	r->record = record;
	r->process->is_set_up = false;
	if (site_save_record(r, err) == ERR_CONFLICT) // another node was faster
		*err = (struct error){};
	return err->code;
}

static int report_data(struct site_round *r, struct error *err)
{
	return site_save_report(r, !r->facts.has_reported, err);
}

// A restored Secret repeats its earlier versions, so the time makes the id unique.
static int found_site(struct site_round *r, struct error *err)
{
	char id[2 * NAME_BYTES];
	text_format(id, sizeof id, "%s/%llu%s", kube_answer_metadata(r->secret, "uid"),
	            (unsigned long long)clock_ms(CLOCK_REALTIME), site_id_suffix(r));
	return claim_secret(r, id, r->own.name, err);
}

static int register_site(struct site_round *r, struct error *err)
{
	SCOPED_MEMORY char *id = nullptr;
	TRY(site_read_mark(&id, err));
	if (id == nullptr)
		return found_site(r, err); // this node's `init` or `join` has never ended
	return claim_secret(r, id, "", err);
}

static const char *format_addresses(const struct site_node *n, char *buf)
{
	char text[2][IP_ADDR_TEXT_BYTES] = { "", "" };
	for (int is_ip6 = 0; is_ip6 < 2; is_ip6++)
		if (site_node_address(n, is_ip6) != nullptr)
			ip_addr_format(site_node_address(n, is_ip6), text[is_ip6]);
	const bool has_both = text[0][0] != '\0' && text[1][0] != '\0';
	text_format(buf, ADDRESSES_BYTES, "%s%s%s", text[0], has_both ? "," : "", text[1]);
	return buf;
}

// Runs `init` or `join`. A member keeps the addresses with which it has joined.
static int set_up(struct site_round *r, const char *const *command, bool gets_console, struct error *err)
{
	char addresses[ADDRESSES_BYTES];
	const char *words[16] = {};
	const char *port = site_console_port(r);
	size_t n = 0;
	for (; command[n] != nullptr; n++)
		words[n] = command[n];
	words[n++] = "--name";
	words[n++] = r->own.name;
	if (!r->facts.is_member) {
		words[n++] = "--address";
		words[n++] = format_addresses(&r->own, addresses);
	}
	if (gets_console && port[0] != '\0' && access(SITE_FILES "/gateway.json", F_OK) != 0) {
		words[n++] = "--port";
		words[n++] = port;
	}
	if (r->has_expired && r->facts.is_member) { // without a new role, the command needs no valid certificate
		words[n++] = "--roles";
		words[n++] = "agent";
	}
	if (!r->facts.has_files)
		site_remove_leftovers();
	r->process->has_checked_console = false;
	r->process->is_set_up = site_run_locally(words, nullptr, err) == 0;
	if (r->facts.is_of_site || access(SITE_FILES "/site.json", F_OK) != 0)
		return err->code;
	struct error unmarked = {};
	if (credentials_write_text(SITE_FILES, POD_SITE_MARK, kube_answer_text(r->record, "id"), false, &unmarked) != 0)
		*err = unmarked;
	return err->code;
}

static int init_site(struct site_round *r, struct error *err)
{
	return set_up(r, SITE_WORDS("init", "--yes"), true, err);
}

// If several nodes ask at once, the leader makes only three of them managers.
static int join_site(struct site_round *r, struct error *err)
{
	const bool gets_manager = r->own.may_serve && r->facts.n_managers < SITE_MANAGERS_WANTED;
	const char *roles = "agent";
	json_auto_t *token = nullptr;
	if (gets_manager)
		roles = "manager,mux,agent";
	else if (r->own.may_serve && (r->facts.needs_mux || r->state.muxes.n < MUXES_WANTED))
		roles = "mux,agent";
	if (r->facts.has_manager && !r->facts.is_manager_listed)
		TRY(site_point_root_at_leader(r, err));
	TRY(site_run(r, SITE_WORDS("token", "create", "--roles", roles, "--ttl", "5m"), &token, err));
	TRY(credentials_write_text(SITE_SCRATCH, "token", kube_answer_text(token, "token"), true, err));
	return set_up(r, SITE_WORDS("join", r->managers, "--yes", "--token-file", SITE_SCRATCH "/token"), gets_manager,
	              err);
}

static int reset_node(struct site_round *r, struct error *err)
{
	r->process->is_set_up = false;
	return site_run_locally(SITE_WORDS("reset", "--yes"), nullptr, err);
}

static int remove_former(struct site_round *r, struct error *err)
{
	return site_run(r, SITE_WORDS("server", "remove", r->own.name), nullptr, err);
}

static int give_to_tenant(struct site_round *r, struct error *err)
{
	const struct node_info *host = store_lookup_host(&r->state, r->own.name);
	for (int i = 0; i < 2; i++) {
		const struct ip_addr *addr = i == 0 ? &host->addr : &host->addr6;
		if (!ip_addr_is_unspecified(addr))
			TRY(site_run(r, SITE_WORDS("dip", "set", IP_ADDR_TEXT(addr), "--tenant", SITE_TENANT), nullptr, err));
	}
	return 0;
}

static const struct step_row {
	const char *text;
	int (*take)(struct site_round *r, struct error *err); // NULL: it waits
} steps[] = {
	[NEXT_NOTHING] = { "", nullptr },
	[NEXT_AWAIT_SITE] = { "waiting for the other nodes' pods, and for one that matches the value serverSelector to set "
	                      "the site up",
	                      nullptr },
	[NEXT_AWAIT_LEADER] = { "the managers have no leader; TCP 7400 and 7401 must be open between the nodes", nullptr },
	[NEXT_AWAIT_MANAGER] = { "this node's manager does not answer; see the log of the container manager", nullptr },
	[NEXT_AWAIT_AGENT] = { "this node's agent has not reached the managers; see its pod", nullptr },
	[NEXT_REPORT] = { "telling the other nodes whether this one has a manager's data", report_data },
	[NEXT_FOUND] = { "founding a new site", found_site },
	[NEXT_REGISTER] = { "recording the existing site in the Secret " SITE_OBJECT, register_site },
	[NEXT_INIT] = { "setting up the site's first server", init_site },
	[NEXT_JOIN] = { "joining the site", join_site },
	[NEXT_RESET] = { "deleting this node's files, which no longer fit the site", reset_node },
	[NEXT_REMOVE_FORMER] = { "removing this node's former server from the site", remove_former },
	[NEXT_GIVE_TO_TENANT] = { "giving this node's addresses to the controller", give_to_tenant },
	[NEXT_RECOVER] = { "going on with this node's manager alone, since the others are lost", site_recover },
	[NEXT_YIELD] = { "stopping this node's manager, since the site has gone on without it", site_yield },
};

// ---- the loop ----

// Adds this node's console to the managers' gateways, or removes it. The console's files stay while it is switched off,
// but the managers must not expect it.
static int list_console(const struct site_round *r, const char *url, struct error *err)
{
	const bool is_wanted = !json_is_false(json_object_get(r->values, "console"));
	bool is_listed = false;
	json_auto_t *list = nullptr;
	TRY(site_run(r, SITE_WORDS("gateway", "list"), &list, err));
	for (size_t i = 0; i < json_array_size(list); i++)
		is_listed |= strcmp(kube_answer_text(json_array_get(list, i), "name"), r->own.name) == 0;
	if (is_listed == is_wanted)
		return 0;
	return site_run(r,
	                is_wanted ? SITE_WORDS("gateway", "set", r->own.name, "--url", url)
	                          : SITE_WORDS("gateway", "remove", r->own.name),
	                nullptr, err);
}

// Follows the values that concern this node. Switching the console on or off replaces the pod, so one check of the
// console is enough.
static void follow_values(const struct site_round *r, struct error *err)
{
	if (!r->leads && r->facts.has_manager)
		site_note_values(r);
	if (r->process->has_checked_console)
		return;
	json_auto_t *config = json_load_file(SITE_FILES "/gateway.json", 0, nullptr);
	r->process->has_checked_console = config == nullptr || list_console(r, kube_answer_text(config, "url"), err) == 0;
}

static void report_readiness(const char *problem)
{
	static char last[ERROR_TEXT_BYTES] = "starting";
	if (strcmp(problem, last) == 0)
		return;
	if (credentials_write_text(SITE_SCRATCH, PROBLEM_FILE, problem, false, &(struct error){}) == 0)
		text_copy(last, sizeof last, problem);
	log_info(problem[0] != '\0' ? "site-unready" : "site-ready", "text=\"%s\"", problem);
}

static bool may_keep_links(const struct site_round *r)
{
	if (!r->is_settled)
		return false;
	return r->facts.is_manager_listed || cluster_view_best(&r->view)->n_subscribers <= LINKED_SUBSCRIBERS_MAX;
}

// Runs one round, and returns the pause before the next. `last_ms` is the previous pause.
static uint64_t run_round(struct site_round *r, uint64_t last_ms)
{
	struct error err = {};
	const struct step_row *step = &steps[NEXT_NOTHING];
	if (site_observe(r, &err) == 0) {
		step = &steps[site_next_step(&r->facts)];
		site_keep_spare(r);
		if (r->facts.is_member)
			site_mark_flows();
		site_describe_node(r);
		if (!r->leads)
			r->process->n_silent = 0;
		else if (r->facts.is_member)
			(void)!site_lead(r, &err);
		if (err.code == 0 && step == &steps[NEXT_NOTHING])
			follow_values(r, &err);
	}
	if (step->take != nullptr) {
		struct error failure = {};
		log_info("site-step", "text=\"%s\"", step->text);
		if (step->take(r, &failure) == 0)
			return 0;
		err = failure;
	}
	report_readiness(err.code != 0 ? err.text : step->text);
	r->is_settled = err.code == 0 && step == &steps[NEXT_NOTHING] && r->facts.is_published;
	if (r->is_settled)
		return SETTLED_MS;
	if (!r->facts.has_leader && r->facts.does_manager_answer) // this node may have to recover soon
		return WATCH_MS + MIN(r->n_nodes, 4 * WATCH_MS);
	const uint64_t longest_ms = err.code != 0 && !r->facts.has_manager ? RETRY_LONGEST_MS : SETTLED_MS;
	const uint64_t pause_ms = last_ms + last_ms / 4 + WAIT_MS;
	// Without any manager, all nodes list all Nodes, so a large cluster must do that more seldom.
	return (pause_ms < longest_ms ? pause_ms : longest_ms) + (r->leads ? 0 : r->n_nodes * MS_PER_NODE);
}

static int check_ready(void)
{
	SCOPED_MEMORY char *problem = nullptr;
	const bool has_reported = credentials_read_text(SITE_SCRATCH, PROBLEM_FILE, &problem, &(struct error){}) == 0;
	const bool is_ready = has_reported && problem[0] == '\0';
	puts(has_reported ? problem : "starting");
	return is_ready ? EXIT_SUCCESS : EXIT_FAILURE;
}

static int check_config(const char *path)
{
	struct error err = {};
	if (site_check_values(path, &err) == 0)
		return EXIT_SUCCESS;
	fprintf(stderr, NAME ": %s\n", err.text);
	return EXIT_FAILURE;
}

// A container's first process has no default action for signals.
static void on_signal(int number)
{
	_exit(EXIT_SUCCESS);
}

int kube_site_main(int argc, char **argv)
{
	static struct site_process process;
	static struct site_round round;
	struct error err = {};
	if (argc == 2 && strcmp(argv[1], "--ready") == 0)
		return check_ready();
	if (argc == 3 && strcmp(argv[1], "--check-config") == 0)
		return check_config(argv[2]);
	if (argc != 2 || argv[1][0] == '-')
		return kube_print_usage(argc, argv, usage);
	if (!pod_is_of_site())
		error_set(&err, ERR_INVALID, "it runs only in the pods of the Helm chart");
	if (err.code != 0 || kube_blocking_init(&process.api, &err) != 0)
		return program_fail(NAME, err.code, &err);
	(void)signal(SIGTERM, on_signal);
	process.node_name = argv[1];
	site_links_init(&process.links, &process.api.loop);
	site_protect_files();
	for (uint64_t pause_ms = 0; !site_has_lost_mount(); site_links_wait(&process.links, pause_ms)) {
		round = (struct site_round){ .process = &process };
		pause_ms = run_round(&round, pause_ms);
		if (!may_keep_links(&round))
			site_links_close(&process.links);
		site_round_fini(&round);
	}
	return program_fail(NAME, error_set(&err, ERR_IO, "the node's files were deleted, so the container restarts"),
	                    &err);
}
