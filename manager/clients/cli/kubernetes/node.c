// anantactl kubernetes join, follow, ready, leave and clean: an agent in a container, without systemd or users. It has
// two directories of the machine:
//
//   STATE/agent.json, STATE/tls/          last as long as the node
//   RUN/agent/, RUN/agent.sock, RUN/pod   last until a reboot, as the agent's interfaces do
//
// RUN/pod says that those are a pod's. Without it they belong to an agent of the machine itself, which is left alone.
#include <net/if.h>
#include <signal.h>
#include <unistd.h>

#include "common/base/memory.h"
#include "common/base/reason.h"
#include "common/base/scope.h"
#include "common/io/json/json_reader.h"
#include "common/io/rpc/manager_list.h"
#include "common/io/os/pod.h"
#include "common/io/node/readiness.h"
#include "common/io/node/store_file.h"
#include "common/model/shared_names.h"
#include "common/model/typed_addr.h"
#include "manager/clients/cli/shell/command.h"
#include "manager/clients/cli/shell/polling.h"
#include "manager/clients/cli/site/choice.h"
#include "manager/clients/cli/site/configs.h"
#include "manager/clients/cli/site/facts.h"
#include "manager/clients/cli/site/keys.h"
#include "manager/clients/cli/site/request.h"
#include "manager/clients/cli/site/system.h"
#include "manager/clients/cli/shell/shared_rows.h"
#include "manager/core/joining/tenant_rules.h"
#include "manager/clients/kubernetes/secret/secret.h"

#define CONFIG_FILE "agent.json"
#define MARK_FILE "pod"
// The chart's volumes.
#define CHART_STATE_DIR "/var/lib/ananta-node"
#define CHART_SITE_DIR "/var/lib/ananta-site"

enum { FOLLOW_S = 1, FOLLOW_RETRY_S = 5 };
enum { ANSWER_MS = 1000, JOIN_MS = 30000, CONFIG_BYTES_MAX = 1 << 20, DIR_MAX = 90, NODE_PATH_BYTES = 128 };

struct node {
	const char *state_dir;
	const char *run_dir;
	char config_path[NODE_PATH_BYTES];
	char tls_dir[NODE_PATH_BYTES];
	char flows_dir[NODE_PATH_BYTES];
	char socket[NODE_PATH_BYTES];
	char mark[NODE_PATH_BYTES];
	json_t *config; // both are NULL if an earlier join has not left them
	struct credentials *credentials;
	struct kube_managers managers;
	bool follows; // the command is `kubernetes follow`
	bool is_replaced; // the configuration names another host or address than the node has now
};

// A socket's path has at most 107 bytes.
static int find_paths(struct node *n, const char *state_dir, const char *run_dir, struct error *err)
{
	for (const char *const *dir = WORDS(state_dir, run_dir); *dir != nullptr; dir++)
		if (**dir != '/' || strlen(*dir) > DIR_MAX)
			return error_set(err, ERR_INVALID, "%.100s: must be an absolute path of at most %d characters", *dir,
			                 DIR_MAX);
	n->state_dir = state_dir;
	n->run_dir = run_dir;
	text_format(n->config_path, NODE_PATH_BYTES, "%s/" CONFIG_FILE, state_dir);
	text_format(n->tls_dir, NODE_PATH_BYTES, "%s/tls", state_dir);
	text_format(n->flows_dir, NODE_PATH_BYTES, "%s/agent", run_dir);
	text_format(n->socket, NODE_PATH_BYTES, "%s/agent.sock", run_dir);
	text_format(n->mark, NODE_PATH_BYTES, "%s/" MARK_FILE, run_dir);
	return 0;
}

static const char *config_text(const struct node *n, const char *field)
{
	const char *text = json_string_value(json_object_get(n->config, field));
	return text != nullptr ? text : "";
}

// Returns the directory or interface that shows that the machine has an agent of its own, or NULL if it has none.
static const char *find_own_agent(const struct node *n)
{
	if (system_is_used(n->mark))
		return nullptr;
	if (system_is_used(n->flows_dir))
		return n->flows_dir;
	return if_nametoindex(SHARED_AGENT_PORT) != 0 ? "the interface " SHARED_AGENT_PORT : nullptr;
}

static bool is_skipped(const struct options *o, struct node *n, const char *state_dir, const char *run_dir)
{
	struct error ignored = {};
	return options_has(o, "--skip-joined") && find_paths(n, state_dir, run_dir, &ignored) == 0 &&
	       find_own_agent(n) != nullptr;
}

static int open_node(struct node *n, const char *state_dir, const char *run_dir, struct error *err)
{
	struct error missing = {};
	TRY(find_paths(n, state_dir, run_dir, err));
	const char *trace = find_own_agent(n);
	if (trace != nullptr)
		return error_set(err, ERR_CONFLICT,
		                 "this machine has an agent of its own, to which %s belongs; keep the DaemonSet off this node, "
		                 "or run `anantactl reset` on the machine",
		                 trace);
	if (system_is_used(n->config_path) && json_read_file(n->config_path, CONFIG_BYTES_MAX, &n->config, err) != 0)
		return error_prefix(err, "repair or delete this file: ");
	if (n->config != nullptr && !json_is_object(n->config))
		return error_set(err, ERR_INVALID, "repair or delete this file: %s: must be an object", n->config_path);
	(void)!credentials_load_for(n->tls_dir, IDENTITY_AGENT, config_text(n, "name"), &n->credentials, &missing);
	return 0;
}

// Adds the managers that the agent has saved. That list is newer than the Secret's.
static void add_saved_managers(struct node *n)
{
	struct error missing = {};
	SCOPED_MEMORY char *text = nullptr;
	if (credentials_read_text(n->tls_dir, MANAGER_LIST_FILE, &text, &missing) == 0)
		(void)!kube_managers_parse(text, &n->managers, &missing);
}

static enum status report_and_close_node(const struct cli *cli, struct node *n, const char *result,
                                         const struct error *err)
{
	const char *name = config_text(n, "name");
	if (err->code != 0)
		cli_complain("%s", err->text);
	else if (cli->options->is_json)
		cli_print_json(json_pack("{s:s*, s:s}", "host", name[0] != '\0' ? name : nullptr, "result", result));
	else
		printf("%s%s%s\n", name, name[0] != '\0' ? ": " : "", result);
	json_decref(n->config);
	credentials_unref(n->credentials);
	if (err->code == ERR_UNAVAILABLE || err->code == ERR_TIMEOUT)
		return STATUS_UNREACHABLE;
	if (err->code == 0)
		return STATUS_DONE;
	return err->code == ERR_INVALID ? STATUS_USAGE : STATUS_REFUSED;
}

// ---- join ----

// A running pod's --address is out of date once the node has another address. The interface's best address replaces it.
static void replace_lost_addresses(const struct node *n, const struct site_facts *f, struct site_request *r)
{
	const char *interface = json_string_value(json_object_get(json_object_get(n->config, "uplink"), "interface"));
	const struct site_request any = { .verb = SITE_JOIN, .name = r->name, .interface = interface };
	struct site best = {};
	struct error none = {};
	if (interface == nullptr || choice_make(&any, f, &best, &none) != 0)
		return;
	for (int i = 0; i < 2; i++)
		if (!ip_addr_is_unspecified(&r->addresses[i]) && best.addresses[i].is_set &&
		    choice_find_address(&f->network, nullptr, &r->addresses[i]) == nullptr)
			r->addresses[i] = best.addresses[i].prefix.addr;
}

static int identify_node(const struct options *o, const struct node *n, const char *cluster, struct site *s,
                         struct error *err)
{
	char name[NAME_BYTES];
	struct site_request r = { .verb = SITE_JOIN };
	SCOPED(facts_fini) struct site_facts f = {};
	TRY(request_read(o, &r, err));
	join_name_format(cluster, r.name, name);
	if (!join_name_is_of(cluster, name) || !text_is_name(name))
		return error_set(err, ERR_INVALID, "--name: must be a Node's name, got \"%.70s\"", r.name);
	r.name = name;
	TRY(network_read(&f.network, err));
	if (n->follows)
		replace_lost_addresses(n, &f, &r);
	TRY(choice_make(&r, &f, s, err));
	if (!choice_find_address(&f.network, s->interface, &site_address(s, false)->addr)->is_ethernet)
		return error_set(err, ERR_INVALID, "--address: is on %s, but the agent needs an Ethernet interface",
		                 s->interface);
	return 0;
}

static bool has_address(const struct node *n, const char *field, const struct ip_addr *addr)
{
	struct ip_prefix old;
	return typed_prefix_parse_any(config_text(n, field), &old, nullptr) == 0 ? ip_addr_equal(&old.addr, addr)
	                                                                         : ip_addr_is_unspecified(addr);
}

static bool has_joined(const struct node *n, const struct join_machine *m)
{
	return n->credentials != nullptr && strcmp(config_text(n, "name"), m->name) == 0 &&
	       has_address(n, "address", &m->addr) && has_address(n, "address6", &m->addr6);
}

// Returns true if a manager refuses the node's certificate and none accepts it. Silence does not count as a refusal.
static bool is_refused(const struct node *n)
{
	static struct message replies[REPLICAS_MAX];
	struct error errs[REPLICAS_MAX] = {};
	const char *addresses[REPLICAS_MAX];
	bool have_answered[REPLICAS_MAX] = {};
	const struct error *refusal = nullptr;
	bool is_accepted = false;
	for (uint32_t i = 0; i < n->managers.n; i++)
		addresses[i] = n->managers.items[i];
	(void)!client_ask_all(n->credentials, n->managers.n, addresses, ANSWER_MS,
	                      &(struct message){ .type = MESSAGE_CLUSTER_REQUEST }, replies, have_answered, errs);
	for (uint32_t i = 0; i < n->managers.n; i++) {
		is_accepted |= have_answered[i];
		refusal = errs[i].code == ERR_DENIED ? &errs[i] : refusal;
		if (have_answered[i])
			message_fini(&replies[i]);
	}
	if (refusal != nullptr && !is_accepted)
		fprintf(stderr, "joining again: %s\n", refusal->text);
	return refusal != nullptr && !is_accepted;
}

// The managers need a few seconds to notice that the host's former agent is gone. If it still runs here, with an old
// address, the removal of its configuration stops it (common/io/os/pod.h).
static int ask_managers(const struct node *n, struct enrolment *e, uint32_t limit_ms, struct join_reply *ret_reply,
                        struct error *err)
{
	struct polling polling = polling_begin(250, 2000, limit_ms);
	for (uint32_t i = 0;; i++) {
		e->manager = n->managers.items[i % n->managers.n];
		const int code = enrol_join(e, ret_reply, err);
		if (code == 0 || error_row(err)->retry != RETRY_LATER || !polling_pause(&polling))
			return code;
		fprintf(stderr, "waiting: %s\n", err->text);
		if (n->is_replaced && error_reason(err) == REASON_HOST_ALIVE)
			(void)unlink(n->config_path);
	}
}

static int enrol_node(const struct options *o, struct node *n, const char *secret_dir, const struct join_machine *m,
                      struct error *err)
{
	struct enrolment e = { .machine = *m, .roles = 1u << JOIN_AGENT, .timeout_ms = ANSWER_MS };
	SCOPED(pki_pair_fini) struct pki_pair request = {};
	SCOPED(enrol_reply_fini) struct join_reply reply = {};
	TRY(kube_secret_read_token(secret_dir, KUBE_SECRET_AGENT_TOKEN, &e.token, err));
	TRY(system_make_dir(n->tls_dir, 0700, err));
	TRY(membership_keep_request(n->tls_dir, &request, err));
	e.requests[JOIN_AGENT] = request.certificate;
	TRY(ask_managers(n, &e, o->wait_ms != 0 ? o->wait_ms : JOIN_MS, &reply, err));
	TRY(keys_write(n->tls_dir, &(struct credentials_pem){ reply.authorities, reply.chains[JOIN_AGENT], request.key },
	               err));
	store_file_remove_copy(n->tls_dir); // the copy may be another site's
	for (uint32_t i = 0; i < reply.n_managers; i++)
		kube_managers_add(&n->managers, reply.managers[i].api);
	return 0;
}

// Fields that somebody has added stay, and so does the size of the flow table.
static int write_config(struct node *n, const struct site *s, struct error *err)
{
	json_t *managers = json_array();
	for (uint32_t i = 0; i < n->managers.n; i++)
		json_array_append_new(managers, json_string(n->managers.items[i]));
	json_auto_t *fresh = configs_node(s, JOIN_AGENT, managers, facts_memory_mb());
	json_object_update_new(
		fresh, json_pack("{s:s, s:s, s:s}", "tls", n->tls_dir, "state_dir", n->flows_dir, "local_socket", n->socket));
	if (n->config == nullptr)
		n->config = json_object();
	if (json_object_get(n->config, "max_flows") != nullptr)
		json_object_del(fresh, "max_flows");
	json_auto_t *old = json_deep_copy(n->config);
	json_object_del(n->config, "address6");
	json_object_update_recursive(n->config, fresh);
	const bool is_same = json_equal(old, n->config) && system_is_used(n->config_path);
	return is_same ? 0 : context_write_json(n->state_dir, CONFIG_FILE, json_incref(n->config), err);
}

static int keep_certificate(struct error *err)
{
	cli_complain("warning: the agent keeps its certificate: %s", err->text);
	*err = (struct error){};
	return 0;
}

// After a join that has failed, the former agent may still be of use.
static int restore_config(const struct node *n, const struct error *err)
{
	struct error ignored = {};
	if (n->is_replaced && !system_is_used(n->config_path))
		(void)!context_write_json(n->state_dir, CONFIG_FILE, json_incref(n->config), &ignored);
	return err->code;
}

static int join_node(const struct options *o, struct node *n, const char *secret_dir, bool *ret_is_new,
                     struct error *err)
{
	struct kube_secret secret;
	struct site site = {};
	if (kube_secret_read(secret_dir, &secret, err) != 0)
		return n->credentials != nullptr ? keep_certificate(err) : err->code;
	TRY(identify_node(o, n, secret.cluster, &site, err));
	const struct join_machine machine = site_machine(&site);
	const bool is_member = has_joined(n, &machine);
	n->is_replaced = n->config != nullptr && !is_member;
	n->managers = secret.managers;
	add_saved_managers(n);
	if (!is_member || is_refused(n)) {
		if (enrol_node(o, n, secret_dir, &machine, err) != 0)
			return is_member ? keep_certificate(err) : restore_config(n, err);
		*ret_is_new = true;
	}
	TRY(write_config(n, &site, err));
	membership_forget_request(n->tls_dir);
	return 0;
}

static enum status join_once(struct cli *cli, const char *secret_dir, bool follows)
{
	const struct options *o = cli->options;
	struct node n = { .follows = follows };
	struct error err = {};
	bool is_new = false;
	if (is_skipped(o, &n, o->operands[3], o->operands[4])) {
		cli_complain("this machine has an agent of its own, so the pod runs none. Give its addresses to the cluster "
		             "with `anantactl dip set ADDRESS --tenant CLUSTER`");
		(void)!system_remove(n.config_path, &err);
		return report_and_close_node(cli, &n, "skipped", &err);
	}
	if (open_node(&n, o->operands[3], o->operands[4], &err) == 0 && join_node(o, &n, secret_dir, &is_new, &err) == 0 &&
	    system_make_dir(n.run_dir, 0755, &err) == 0)
		(void)!credentials_write_text(n.run_dir, MARK_FILE, "The agent of this directory runs in a pod.\n", false,
		                              &err);
	return report_and_close_node(cli, &n, is_new ? "joined" : "unchanged", &err);
}

static enum status run_join(struct cli *cli, const char *secret_dir)
{
	return join_once(cli, secret_dir, false);
}

// ---- follow ----

// If the addresses cannot be read, none counts as lost.
static bool has_lost_address(const struct node *n)
{
	struct machine_network network = {};
	struct ip_prefix own;
	bool has_lost = false;
	if (network_read(&network, &(struct error){}) == 0)
		for (const char *const *field = WORDS("address", "address6"); *field != nullptr; field++)
			has_lost |= typed_prefix_parse_any(config_text(n, *field), &own, nullptr) == 0 &&
			            choice_find_address(&network, nullptr, &own.addr) == nullptr;
	memory_free(network.addresses);
	return has_lost;
}

static bool needs_join(const struct options *o)
{
	struct node n = {};
	struct error missing = {};
	if (is_skipped(o, &n, o->operands[3], o->operands[4]))
		return false;
	if (find_paths(&n, o->operands[3], o->operands[4], &missing) != 0 ||
	    json_read_file(n.config_path, CONFIG_BYTES_MAX, &n.config, &missing) != 0)
		return true;
	const bool has_lost = has_lost_address(&n);
	json_decref(n.config);
	return has_lost;
}

// The first process of a container gets only the signals that it waits for.
static enum status run_follow(struct cli *cli, const char *secret_dir)
{
	const struct options *o = cli->options;
	struct site_request request = { .verb = SITE_JOIN };
	struct node n = {};
	struct error err = {};
	struct timespec pause = {};
	sigset_t signals;
	if (request_read(o, &request, &err) != 0 || find_paths(&n, o->operands[3], o->operands[4], &err) != 0)
		return report_and_close_node(cli, &n, "", &err);
	sigemptyset(&signals);
	sigaddset(&signals, SIGTERM);
	sigaddset(&signals, SIGINT);
	sigprocmask(SIG_BLOCK, &signals, nullptr);
	while (sigtimedwait(&signals, nullptr, &pause) < 0) {
		const bool has_failed = needs_join(o) && join_once(cli, secret_dir, true) != STATUS_DONE;
		pause.tv_sec = has_failed ? FOLLOW_RETRY_S : FOLLOW_S;
		(void)fflush(stdout);
	}
	return STATUS_DONE;
}

// ---- ready, leave and clean ----

static int count_attached(const struct node *n, uint32_t *ret_n, struct error *err)
{
	struct message reply;
	*ret_n = 0;
	if (client_ask(nullptr, n->socket, ANSWER_MS, &(struct message){ .type = MESSAGE_STATUS_REQUEST }, &reply, err) !=
	    0)
		return error_prefix(err, "no agent answers at %s: ", n->socket);
	for (uint32_t i = 0; reply.type == MESSAGE_STATUS_REPLY && i < reply.status.n_dips; i++)
		*ret_n += strcmp(reply.status.dips[i].state, "attached") == 0;
	message_fini(&reply);
	return 0;
}

static enum status run_ready(struct cli *cli, const char *run_dir)
{
	struct node n = {};
	struct error err = {};
	uint32_t n_attached;
	if (is_skipped(cli->options, &n, run_dir, run_dir))
		return report_and_close_node(cli, &n, "skipped", &err);
	if (find_paths(&n, run_dir, run_dir, &err) == 0 && count_attached(&n, &n_attached, &err) == 0 && n_attached == 0)
		error_set(&err, ERR_UNAVAILABLE, "the agent does not serve the node's address yet; its log says why");
	if (err.code == 0 && !readiness_of_pod()) // the answer may be that of the previous pod's agent
		error_set(&err, ERR_UNAVAILABLE, "this pod's agent is still starting");
	return report_and_close_node(cli, &n, "ready", &err);
}

static int remove_host(struct node *n, uint32_t timeout_ms, struct error *err)
{
	struct client_config config = { .credentials = n->credentials, .timeout_ms = timeout_ms };
	struct client *client;
	const json_t *listed = json_object_get(n->config, "managers");
	add_saved_managers(n);
	for (size_t i = 0; json_is_string(json_array_get(listed, i)); i++)
		kube_managers_add(&n->managers, json_string_value(json_array_get(listed, i)));
	for (; config.n_managers < n->managers.n; config.n_managers++)
		config.managers[config.n_managers] = n->managers.items[config.n_managers];
	TRY(client_create(&config, &client, err));
	const int code = enrol_leave(client, err);
	client_destroy(client);
	return code;
}

static int leave_node(struct node *n, uint32_t timeout_ms, struct error *err)
{
	struct error why = {};
	uint32_t n_attached;
	if (n->config != nullptr && strcmp(config_text(n, "tls"), n->tls_dir) != 0)
		return error_set(err, ERR_CONFLICT, "%s was not written by `kubernetes join` for this directory",
		                 n->config_path);
	if (count_attached(n, &n_attached, &why) == 0)
		return error_set(err, ERR_CONFLICT, "the agent still runs; take its pod off this node first");
	if (system_is_used(n->mark))
		TRY(system_run(WORDS("ananta-agent", "--clean-up"), err));
	if (n->credentials != nullptr && remove_host(n, timeout_ms, &why) != 0)
		cli_complain("warning: run `anantactl host remove %s` on a manager: %s", config_text(n, "name"), why.text);
	for (const char *const *suffix = WORDS(POD_LOCK_SUFFIX, POD_NEXT_SUFFIX, POD_COPY_SUFFIX); *suffix != nullptr;
	     suffix++) {
		char path[NODE_PATH_BYTES];
		if (text_format(path, sizeof path, "%s%s", n->config_path, *suffix))
			(void)unlink(path);
	}
	return system_remove_all(
		WORDS(n->flows_dir, n->socket, n->mark, n->config != nullptr ? n->tls_dir : nullptr, n->config_path), err);
}

static enum status run_leave(struct cli *cli, const char *state_dir)
{
	struct node n = {};
	struct error err = {};
	if (open_node(&n, state_dir, cli->options->operands[3], &err) == 0)
		(void)leave_node(&n, cli->options->timeout_ms, &err);
	return report_and_close_node(cli, &n, n.config != nullptr ? "left" : "unchanged", &err);
}

// Removes the filters and run-time files of the pods' programs. The site's mark outlasts a reset, as the filters do.
static int clean_programs(struct node *n, uint32_t timeout_ms, struct error *err)
{
	if (system_is_used(CHART_SITE_DIR "/etc/" POD_SITE_MARK) || system_is_used(CHART_SITE_DIR "/etc/" SITE_RECORD)) {
		TRY(system_run(WORDS("ananta-mux", "--clean-up"), err));
		TRY(system_run(WORDS("ananta-agent", "--clean-up"), err));
		return system_remove(SITE_AGENT_DIR, err);
	}
	TRY(find_paths(n, CHART_STATE_DIR, SITE_AGENT_DIR, err));
	if (find_own_agent(n) == nullptr) {
		TRY(open_node(n, CHART_STATE_DIR, SITE_AGENT_DIR, err));
		TRY(leave_node(n, timeout_ms, err));
	}
	(void)rmdir(SITE_AGENT_DIR); // only if it is empty
	return 0;
}

static enum status run_clean(struct cli *cli, const char *operand)
{
	struct node n = {};
	struct error err = {};
	if (!options_has(cli->options, "--yes"))
		error_set(&err, ERR_INVALID, "this deletes the keys and data of the chart's pods; confirm it with --yes");
	else if (clean_programs(&n, cli->options->timeout_ms, &err) == 0)
		(void)!system_remove_all(WORDS(CHART_STATE_DIR, CHART_SITE_DIR), &err);
	return report_and_close_node(cli, &n, "cleaned", &err);
}

// clang-format off
#define OPTION_ADDRESS_OF_KUBERNETES \
	OPTION("--address", "ADDRESS[,ADDRESS]", VALUE_TEXT, "the Node's addresses, at most one of each family", \
	       .presence = REQUIRED, .is_list = true)
#define OPTION_NAME \
	OPTION("--name", "NODE", VALUE_TEXT, "the Node's name. The host is called CLUSTER.NODE", .presence = REQUIRED)
#define OPTION_SKIP_JOINED FLAG("--skip-joined", "do nothing, and succeed, on a machine that has an agent of its own")

const struct command kubernetes_node_commands[] = {
	{ "kubernetes", "join", CHANGES, TOPIC_KUBERNETES,
	  "in the agent's pod: get the node's certificate if it has none, and write STATE-DIR/agent.json",
	  "kubernetes join /etc/ananta/join /var/lib/ananta-node /run/ananta --name node1 --address 192.0.2.21",
	  .run = run_join,
	  OPERANDS(OPERAND("SECRET-DIR", VALUE_TEXT), OPERAND("STATE-DIR", VALUE_TEXT), OPERAND("RUN-DIR", VALUE_TEXT)),
	  OPTIONS(OPTION_NAME, OPTION_ADDRESS_OF_KUBERNETES, OPTION_SKIP_JOINED) },
	{ "kubernetes", "follow", CHANGES, TOPIC_KUBERNETES,
	  "in the agent's pod: keep running, and join again whenever the machine gets another address",
	  "kubernetes follow /etc/ananta/join /var/lib/ananta-node /run/ananta --name node1 --address 192.0.2.21",
	  .run = run_follow,
	  OPERANDS(OPERAND("SECRET-DIR", VALUE_TEXT), OPERAND("STATE-DIR", VALUE_TEXT), OPERAND("RUN-DIR", VALUE_TEXT)),
	  OPTIONS(OPTION_NAME, OPTION_ADDRESS_OF_KUBERNETES, OPTION_SKIP_JOINED) },
	{ "kubernetes", "ready", CHANGES, TOPIC_KUBERNETES, "in the agent's pod: check that the agent serves the node",
	  "kubernetes ready /run/ananta", .run = run_ready, OPERANDS(OPERAND("RUN-DIR", VALUE_TEXT)),
	  OPTIONS(OPTION_SKIP_JOINED) },
	{ "kubernetes", "leave", CHANGES, TOPIC_KUBERNETES, "undo `kubernetes join` on a node whose agent has stopped",
	  "kubernetes leave /var/lib/ananta-node /run/ananta", .run = run_leave,
	  OPERANDS(OPERAND("STATE-DIR", VALUE_TEXT), OPERAND("RUN-DIR", VALUE_TEXT)) },
	{ "kubernetes", "clean", CHANGES, TOPIC_KUBERNETES,
	  "remove the filters and files that the chart's pods have left on a node", "kubernetes clean --yes", .run = run_clean,
	  OPTIONS(OPTION_YES) },
	{ 0 },
};
// clang-format on
