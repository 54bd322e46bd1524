#include "manager/clients/cli/site/services.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/memory.h"
#include "common/io/os/scoped.h"
#include "common/io/rpc/manager_list.h"
#include "common/io/os/pod.h"
#include "common/model/node_state.h"
#include "common/model/value_text.h"
#include "manager/clients/cli/doctor/local_bgp.h"
#include "manager/clients/cli/shell/polling.h"
#include "manager/clients/cli/site/cluster.h"
#include "manager/clients/cli/site/system.h"

// ---- in pods ----

static int restart_in_pod(const char *config, struct error *err)
{
	if (utimensat(AT_FDCWD, config, nullptr, 0) == 0 || errno == ENOENT)
		return 0;
	return error_set(err, ERR_IO, "%s: %s", config, strerror(errno));
}

// Stops a program by removing its configuration, and returns when the program has ended.
static int stop_in_pod(const char *config, struct error *err)
{
	char path[PATH_MAX];
	TRY(system_remove(config, err));
	text_format(path, sizeof path, "%s" POD_LOCK_SUFFIX, config);
	SCOPED_FD const int lock = open(path, O_RDONLY | O_CLOEXEC);
	if (lock >= 0)
		(void)flock(lock, LOCK_EX);
	return 0;
}

// ---- starting and stopping ----

// `enable` also reloads systemd, whose generator then fits the sandbox to the configuration.
int services_enable(unsigned roles, struct error *err)
{
	const char *argv[3 + JOIN_ROLES + 1] = { "systemctl", "enable", "--quiet" };
	size_t n = 3;
	SITE_EACH_ROLE (role, roles)
		if (system_is_used(site_roles[role].config))
			argv[n++] = site_roles[role].program;
	return system_run(argv, err);
}

int services_start(enum join_role role, struct error *err)
{
	if (pod_is_of_site())
		return restart_in_pod(site_roles[role].config, err);
	return system_run(WORDS("systemctl", "start", "--no-block", site_roles[role].program), err);
}

int services_restart(enum join_role role, struct error *err)
{
	if (pod_is_of_site())
		return restart_in_pod(site_roles[role].config, err);
	return system_run(WORDS("systemctl", "restart", "--no-block", site_roles[role].program), err);
}

int services_reload(enum join_role role, struct error *err)
{
	if (pod_is_of_site())
		return restart_in_pod(site_roles[role].config, err);
	return system_run(WORDS("systemctl", "reload", site_roles[role].program), err);
}

int services_stop(enum join_role role, struct error *err)
{
	if (pod_is_of_site())
		return stop_in_pod(site_roles[role].config, err);
	const int code =
		system_run(WORDS("systemctl", "disable", "--quiet", "--no-reload", "--now", site_roles[role].program), err);
	memory_free(system_ask(WORDS("systemctl", "reset-failed", site_roles[role].program)));
	return code;
}

// ---- checks that a role serves; each leaves the reason for a failure in *why ----

static int check_manager(struct error *why)
{
	const struct cluster_view *view;
	const uint64_t id = site_cluster_own_id();
	TRY(site_cluster_view(SITE_OPERATOR_DIR, &view, why));
	for (const struct replica_view *m = view->items; m < view->items + view->n; m++)
		if (m->info.id == id && m->has_answered && m->is_member &&
		    (m->info.state == MEMBER_VOTES || m->info.state == MEMBER_STANDS_BY) && m->reply.leader_id != 0 &&
		    m->reply.cluster_id != 0)
			return 0;
	return error_set(why, ERR_UNAVAILABLE,
	                 "this manager is not yet in a site with a leader; TCP %d and %d must be open between the managers",
	                 SITE_API_PORT, SITE_RAFT_PORT);
}

// Asks the leader for the node's state. This needs an operator's certificate on this machine.
static int check_at_leader(const struct site *s, enum node_role role, struct error *why)
{
	SCOPED(cli_fini) struct cli cli = {};
	TRY(site_cluster_connect(SITE_OPERATOR_DIR, &cli, why));
	TRY(client_get_nodes(cli.client, role, s->name, &cli.nodes, why));
	const char *state = cli.nodes.n > 0 ? cli.nodes.items[0].state : "unknown";
	const enum node_state known = node_state_parse(state);
	const bool serves = role == ROLE_MUX ? known == NODE_ANNOUNCING || known == NODE_DRAINING || known == NODE_DRAINED
	                                     : !node_state_is_unreachable(known);
	return serves ? 0 : error_set(why, ERR_UNAVAILABLE, "its state is %s", state);
}

// A machine without an operator cannot ask for the mux's state, but it sees the configuration that the mux has saved.
static int check_mux(const struct site *s, struct error *why)
{
	char saved[PATH_MAX];
	text_format(saved, sizeof saved, "%s/config", site_roles[JOIN_MUX].state_dir);
	if (system_is_used(SITE_OPERATOR_DIR))
		return check_at_leader(s, ROLE_MUX, why);
	return system_is_used(saved) ? 0 : error_set(why, ERR_UNAVAILABLE, "it has no configuration from the managers");
}

static int check_agent(const struct site *s, struct error *why)
{
	struct message reply;
	TRY(site_cluster_ask_agent(&reply, why));
	if (site_is_dedicated(s) && reply.status.version == 0)
		error_set(why, ERR_UNAVAILABLE, "it has no configuration from the managers");
	for (const struct optional_prefix *own = s->addresses; !site_is_dedicated(s) && own < s->addresses + 2; own++) {
		const char *state = "not known to the managers";
		for (uint32_t i = 0; i < reply.status.n_dips; i++)
			if (ip_addr_equal(&reply.status.dips[i].dip, &own->prefix.addr))
				state = reply.status.dips[i].state;
		if (own->is_set && strcmp(state, "attached") != 0)
			error_set(why, ERR_UNAVAILABLE, "the DIP %s is %s", IP_ADDR_TEXT(&own->prefix.addr), state);
	}
	message_fini(&reply);
	if (why->code != 0 || !system_is_used(SITE_OPERATOR_DIR))
		return why->code;
	return check_at_leader(s, ROLE_AGENT, why);
}

// A gateway's unit is active once it listens, and the gateway saves the list of managers once the leader has accepted
// it.
static int check_gateway(struct error *why)
{
	char saved[PATH_MAX];
	text_format(saved, sizeof saved, "%s/" MANAGER_LIST_FILE, site_roles[JOIN_GATEWAY].tls_dir);
	return system_is_used(saved) ? 0 : error_set(why, ERR_UNAVAILABLE, "it has no answer from the managers");
}

static int check_role(const struct site *s, enum join_role role, struct error *why)
{
	*why = (struct error){};
	if (pod_is_of_site()) // a plan waits for no other role there
		return check_manager(why);
	if (!system_says(WORDS("systemctl", "is-active", site_roles[role].program), "active"))
		return error_set(why, ERR_UNAVAILABLE, "its unit does not start");
	if (system_says(WORDS("systemctl", "show", "--property=StatusText", site_roles[role].program), "=refused"))
		return error_set(why, ERR_DENIED, "the managers refuse it");
	if (join_roles_have(s->bird_roles, role) && local_bgp_count_sessions(why) == 0)
		return why->code;
	*why = (struct error){};
	if (site_is_dedicated(s) && join_roles_have(s->pending, role))
		return 0; // it only connects the machine, for the enrolment
	if (role == JOIN_GATEWAY)
		return check_gateway(why);
	if (role == JOIN_MANAGER)
		return check_manager(why);
	return role == JOIN_MUX ? check_mux(s, why) : check_agent(s, why);
}

static uint64_t count_restarts(const char *unit)
{
	uint64_t n = 0;
	SCOPED_MEMORY char *text = system_ask(WORDS("systemctl", "show", "--value", "--property=NRestarts", unit));
	char *rest = text;
	if (text != nullptr)
		(void)text_parse_u64(strsep(&rest, "\n"), 0, UINT32_MAX, &n);
	return n;
}

static int explain_timeout(enum join_role role, const struct error *why, struct error *err)
{
	const char *unit = site_roles[role].program;
	if (pod_is_of_site())
		return error_set(err, ERR_TIMEOUT, "%s. See the log of the container %s", why->text, site_roles[role].name);
	SCOPED_MEMORY char *line = system_ask(WORDS("journalctl", "--quiet", "--identifier", unit, "--since=-2min",
	                                            "--priority=warning", "--lines=1", "--output=cat"));
	const int n = line != nullptr ? (int)strcspn(line, "\n") : 0;
	return error_set(err, ERR_TIMEOUT, "%s. See `journalctl -u %s`%s%.*s", why->text, unit,
	                 n > 0 ? ", which says: " : "", n, n > 0 ? line : "");
}

// A unit that has failed twice is not waited for any longer.
int services_wait(const struct site *s, enum join_role role, uint32_t limit_ms, struct error *err)
{
	struct error why;
	struct polling polling = polling_begin(100, 250, limit_ms);
	const uint64_t n_before = count_restarts(site_roles[role].program);
	while (check_role(s, role, &why) != 0) {
		if (count_restarts(site_roles[role].program) < n_before + 2 && polling_pause(&polling))
			continue;
		if (join_roles_have(s->bird_roles, role) && local_bgp_find_missing_password(err))
			return err->code = ERR_TIMEOUT;
		return explain_timeout(role, &why, err);
	}
	return 0;
}
