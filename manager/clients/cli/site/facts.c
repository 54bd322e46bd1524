#include "manager/clients/cli/site/facts.h"

#include <limits.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <sys/statvfs.h>
#include <time.h>
#include <unistd.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/io/os/child.h"
#include "common/io/json/json_reader.h"
#include "common/io/os/pod.h"
#include "common/model/typed_addr.h"
#include "common/packet/signed/path_probe.h"
#include "common/packet/signed/pin.h"
#include "manager/clients/cli/shell/polling.h"
#include "manager/clients/cli/site/bird_unit.h"
#include "manager/clients/cli/site/choice.h"
#include "manager/clients/cli/site/cluster.h"
#include "manager/clients/cli/site/keys.h"
#include "manager/clients/cli/site/node_file.h"
#include "manager/clients/cli/site/origin.h"
#include "manager/clients/cli/site/pci_uplink.h"
#include "manager/clients/cli/site/plan.h"
#include "manager/clients/cli/site/system.h"
#include "manager/config/bgp_password.h"

#define RECORD_PATH SITE_DIR "/" SITE_RECORD

enum { RECORD_BYTES_MAX = 1 << 16, ELECTION_MS = 3000, KERNEL_TEST_MS = 30000 };

int facts_read_record(struct site *s, struct error *err)
{
	json_auto_t *document = nullptr;
	if (!system_is_used(RECORD_PATH))
		return 0;
	TRY(json_read_file(RECORD_PATH, RECORD_BYTES_MAX, &document, err));
	if (site_from_json(document, s, err) != 0)
		return error_prefix(err, RECORD_PATH ": ");
	return 0;
}

static const char *find_used(const char *const *paths)
{
	while (*paths != nullptr && !system_is_used(*paths))
		paths++;
	return *paths;
}

static uint16_t find_taken_port(enum join_role role)
{
	static const struct {
		enum join_role role;
		uint16_t port;
		bool is_udp;
	} needs[] = { { JOIN_MANAGER, SITE_API_PORT, false },
		          { JOIN_MANAGER, SITE_RAFT_PORT, false },
		          { JOIN_MUX, PIN_PORT, true },
		          { JOIN_MUX, PATH_PORT, true },
		          { JOIN_AGENT, SITE_MOVES_PORT, false } };
	for (size_t i = 0; i < countof(needs); i++)
		if (needs[i].role == role && network_is_port_taken(needs[i].port, needs[i].is_udp))
			return needs[i].port;
	return 0;
}

// Finds out whether the unit still runs an old program. A package replaces a program's file, so the file that the old
// process runs is left without a name.
static int check_outdated(const char *unit, bool *ret_is_outdated, struct error *err)
{
	char link[64];
	char target[PATH_MAX] = "";
	SCOPED_MEMORY char *pid = system_ask(WORDS("systemctl", "show", "--value", "--property=MainPID", unit));
	if (pid == nullptr)
		return error_set(err, ERR_IO, "`systemctl show %s` fails, so its running version is unknown", unit);
	text_format(link, sizeof link, "/proc/%.*s/exe", (int)strcspn(pid, "\n"), pid);
	*ret_is_outdated = readlink(link, target, sizeof target - 1) > 0 && access(target, F_OK) != 0;
	return 0;
}

static void gather_unit(const struct site_role_info *info, struct role_facts *f)
{
	SCOPED_MEMORY char *unit =
		system_ask(WORDS("systemctl", "show", "--property=LoadState,ActiveState,UnitFileState", info->program));
	f->is_installed =
		unit != nullptr && strstr(unit, "=loaded\n") != nullptr && system_says(WORDS(info->program, "--version"), "");
	f->is_started = unit != nullptr && strstr(unit, "=active\n") != nullptr && strstr(unit, "=enabled\n") != nullptr;
	f->is_restarting = unit != nullptr && strstr(unit, "activating\n") != nullptr;
}

static void gather_role(enum join_role role, struct role_facts *f)
{
	const struct site_role_info *info = &site_roles[role];
	struct certificate certificate;
	if (pod_is_of_site())
		f->is_installed = f->is_started = true;
	else
		gather_unit(info, f);
	f->has_certificate = keys_read_certificate(info->tls_dir, "tls.crt", &certificate);
	f->is_expired = f->has_certificate && !certificate_is_valid(&certificate, (uint64_t)time(nullptr));
	f->has_config = system_is_used(info->config);
	f->used_path = find_used(WORDS(info->config, info->tls_dir, info->state_dir));
	f->taken_port = f->has_config ? 0 : find_taken_port(role);
}

static bool is_out_of_date(const char *dir, const char *name)
{
	struct certificate c;
	return keys_read_certificate(dir, name, &c) && !certificate_is_valid(&c, (uint64_t)time(nullptr));
}

static void gather_expiry(const struct site_request *r, struct site_facts *f)
{
	f->is_operator_expired = is_out_of_date(SITE_OPERATOR_DIR, "tls.crt");
	f->is_issuer_expired = is_out_of_date(SITE_ISSUER_DIR, "ca.crt");
	if (f->is_issuer_expired)
		(void)!keys_check_renewal(r->authority, &f->renewal_refusal);
}

static const char *find_firewall(void)
{
	if (system_says(WORDS("systemctl", "is-active", "firewalld"), "active"))
		return "firewalld";
	if (system_says(WORDS("iptables", "-S", "INPUT"), "-P INPUT DROP"))
		return system_is_used("/etc/ufw/ufw.conf") ? "ufw" : "iptables";
	SCOPED_MEMORY char *chains = system_ask(WORDS("nft", "list", "chains"));
	for (char *rest = chains, *line; (line = strsep(&rest, "\n")) != nullptr;)
		if (strstr(line, "hook input") != nullptr && strstr(line, "policy drop") != nullptr)
			return "nftables";
	return nullptr;
}

uint64_t facts_memory_mb(void)
{
	return (uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE) >> 20;
}

static void test_kernel(enum join_role role, struct role_facts *f)
{
	const char *const *argv = WORDS(site_roles[role].program, "--test-kernel");
	struct child_output out;
	if (child_run(argv, ERROR_TEXT_BYTES, KERNEL_TEST_MS, &out, nullptr) == 0 && out.status == EXIT_FAILURE)
		memcpy(f->kernel_refusal, out.complaint, strcspn(out.complaint, "\n"));
	memory_free(out.text);
}

static void gather_machine(const struct site_request *r, struct site_facts *f)
{
	struct statvfs disk;
	(void)gethostname(f->host_name, sizeof f->host_name - 1);
	f->has_jq = f->is_pod || system_says(WORDS("jq", "--version"), "");
	f->memory_mb = facts_memory_mb();
	const bool has_disk = statvfs(site_roles[JOIN_MANAGER].state_dir, &disk) == 0 ||
	                      statvfs("/var/lib/ananta", &disk) == 0 || statvfs("/var/lib", &disk) == 0;
	f->free_disk_mb = has_disk ? disk.f_bavail * disk.f_frsize >> 20 : UINT32_MAX;
	f->firewall = find_firewall();
	const bool has_filters = r->fabric.uses_xdp || (r->fabric.n_uplinks == 0 && !site_is_dedicated(&f->site));
	SITE_EACH_ROLE (role, 1u << JOIN_MUX | 1u << JOIN_AGENT)
		if (!f->roles[role].is_started && has_filters)
			test_kernel(role, &f->roles[role]);
	const uint16_t port = choice_gateway_port(r, f);
	if (!f->roles[JOIN_GATEWAY].has_config && network_is_port_taken(port, false))
		f->roles[JOIN_GATEWAY].taken_port = port;
	if (r->verb == SITE_JOIN)
		(void)network_find_source(&r->manager, &f->source);
}

// Finds and checks the CA that `init` is to keep. Instead of giving --authority, an operator may have put the CA back
// where the first `init` had made it.
static int gather_authority(const struct site_request *r, struct site_facts *f, struct error *err)
{
	f->kept_authority = r->authority;
	if (r->authority == nullptr && !f->has_issuer && keys_has_file(SITE_AUTHORITY_DIR, "ca.key"))
		f->kept_authority = SITE_AUTHORITY_DIR;
	if (f->kept_authority == nullptr || f->has_issuer)
		return 0;
	f->lacks_kept_certificate = !keys_has_file(f->kept_authority, "ca.crt");
	if (f->site.stage == SITE_ABSENT)
		f->has_authority = false; // a ca.crt that lies there is checked or replaced
	const char *const *other = site_common_paths;
	while (*other != nullptr && (strcmp(*other, SITE_AUTHORITY_DIR) == 0 || !system_is_used(*other)))
		other++;
	if (strcmp(f->kept_authority, SITE_AUTHORITY_DIR) == 0)
		f->used_path = *other;
	if (r->restore != nullptr)
		TRY(bgp_password_read(f->kept_authority, f->kept_bgp_password, err));
	if (keys_check_authority(f->kept_authority, err) != 0)
		err->code = ERR_INVALID;
	return err->code;
}

// Returns true if the other manager's log is ahead. By Raft's rule, the higher term of the last entry decides, and then
// the longer log. The applied index says nothing after a restart, but a machine without an operator's certificate sees
// nothing else.
static bool is_ahead(const struct cluster_reply *other, const struct cluster_reply *own)
{
	const uint64_t terms[] = { cluster_reply_counter(other, "log_last_term", 0),
		                       cluster_reply_counter(own, "log_last_term", 0) };
	if (terms[0] == 0 || terms[1] == 0)
		return other->applied_index > own->applied_index;
	if (terms[0] != terms[1])
		return terms[0] > terms[1];
	return cluster_reply_counter(other, "log_last_index", 0) > cluster_reply_counter(own, "log_last_index", 0);
}

static bool is_on_machine(const struct site *s, const char *api)
{
	struct ip_addr addr;
	uint16_t port;
	if (ip_endpoint_parse(api, &addr, &port, nullptr) != 0)
		return false;
	return ip_addr_equal(&addr, &site_address(s, false)->addr) || ip_addr_equal(&addr, &site_address(s, true)->addr);
}

static void compare_with_others(const struct cluster_view *view, const struct cluster_reply *own,
                                struct cluster_facts *c)
{
	const struct cluster_reply *best = own;
	for (const struct replica_view *m = view->items; m < view->items + view->n; m++)
		if (m->is_member && m->has_answered && is_ahead(&m->reply, best))
			best = &m->reply;
	c->ahead_id = best != own ? best->id : 0;
	for (uint32_t i = 0; i < own->n_rivals; i++)
		if (own->rivals[i].leads)
			memcpy(c->rival, own->rivals[i].api, sizeof c->rival);
}

// Another history of the site may have given this machine's number to another manager, so the address must fit, too.
static void count_managers(const struct cluster_view *view, const struct site *s, struct cluster_facts *c)
{
	struct replica_info own = {};
	if (join_roles_have(s->roles, JOIN_MANAGER))
		(void)site_cluster_read_own(&own);
	for (const struct replica_view *m = view->items; m < view->items + view->n; m++) {
		const bool is_here = strcmp(m->info.api, own.api) == 0 || is_on_machine(s, m->info.api);
		const bool is_own = is_here && m->info.id == own.id && own.id != 0;
		const bool is_other = m->is_member && !is_own;
		if (m->is_member && is_here)
			c->listed_id = m->info.id;
		c->is_member |= m->is_member && is_own;
		c->is_up |= m->has_answered && is_own;
		c->has_lost_data |= m->has_lost_data && is_here;
		c->n_others += is_other;
		c->n_others_up += is_other && m->has_answered;
		if (m->has_answered && is_own)
			compare_with_others(view, &m->reply, c);
	}
	const struct replica_view *hidden = cluster_view_hidden_leader(view);
	c->hidden_leader_id = hidden != nullptr ? hidden->info.id : 0;
	c->is_removed = c->has_leader && own.id != 0 && !c->is_member;
	c->cluster_id = cluster_view_best(view)->cluster_id;
}

// Returns the TLS directory of one of this machine's programs. The mux leaves before the agent, so the agent's
// certificate is good for longer.
static const char *find_node_dir(const struct site_facts *f)
{
	if (f->roles[JOIN_AGENT].has_certificate)
		return site_roles[JOIN_AGENT].tls_dir;
	return site_roles[f->roles[JOIN_MUX].has_certificate ? JOIN_MUX : JOIN_GATEWAY].tls_dir;
}

static bool is_node_refused(const struct site_facts *f)
{
	const struct cluster_view *view;
	struct error err = {};
	if (site_cluster_view(find_node_dir(f), &view, &err) != 0 || cluster_view_leader(view) != nullptr)
		return false;
	for (const struct replica_view *m = view->items; m < view->items + view->n; m++)
		if (m->err.code == ERR_DENIED)
			return true;
	return false;
}

// Asks the managers for their state. An interrupted repair may have left this machine's manager restarting, so a
// repeated repair waits even if no manager answers.
static void gather_cluster(const struct site_request *r, struct site_facts *f)
{
	const char *tls_dir = f->has_operator ? SITE_OPERATOR_DIR : find_node_dir(f);
	const struct cluster_view *view;
	struct error err = {};
	const bool is_patient = r->verb == SITE_RECOVER || r->verb == SITE_UPGRADE;
	struct polling polling = polling_begin(100, 500, ELECTION_MS);
	do {
		if (site_cluster_view(tls_dir, &view, &err) != 0)
			return;
		f->cluster.has_leader = cluster_view_leader(view) != nullptr;
	} while (!f->cluster.has_leader && (is_patient || cluster_view_best(view)->id != 0) && polling_pause(&polling));
	count_managers(view, &f->site, &f->cluster);
}

// Chooses the way to the managers, which may be behind the dedicated NIC or behind another NIC.
static void choose_way(const struct site_facts *f)
{
	const struct cluster_view *view;
	bool is_answered = false;
	site_cluster_use_uplink(&f->site, true);
	if (site_cluster_view(find_node_dir(f), &view, &(struct error){}) == 0)
		for (const struct replica_view *m = view->items; m < view->items + view->n; m++)
			is_answered |= m->has_answered || m->err.code == ERR_DENIED;
	site_cluster_use_uplink(&f->site, is_answered);
}

static bool needs_cluster(const struct site_request *r, const struct site_facts *f)
{
	if (f->site.stage == SITE_ABSENT || f->site.stage == SITE_LEFT)
		return false;
	if (r->verb == SITE_RESET && f->is_pod)
		return false;
	if (r->verb == SITE_INIT)
		return r->restore != nullptr;
	return r->verb != SITE_JOIN || f->roles[JOIN_MANAGER].has_config;
}

// Reads the hooks of the interface that the plan will choose, and of no other, because each reading lists all
// interfaces.
static void gather_hooks(const struct site_request *r, struct site_facts *f)
{
	struct site site;
	struct error refusal = {}; // the plan reports this error later
	if (site_plan_identify(r, f, &site, &refusal) != 0)
		return;
	const struct hooks hooks = hooks_read(site.interface);
	for (uint32_t i = 0; i < f->network.n_addresses; i++)
		if (strcmp(f->network.addresses[i].interface, site.interface) == 0)
			f->network.addresses[i].hooks = hooks;
}

// Returns the local address of the SSH login, if there is one. sshd sets SSH_CONNECTION to "CLIENT PORT SERVER PORT".
static struct ip_addr find_login(void)
{
	char text[64];
	struct ip_addr addr;
	const char *connection = getenv("SSH_CONNECTION");
	if (connection == nullptr || sscanf(connection, "%*s %*s %63s", text) != 1 ||
	    typed_addr_parse(text, &addr, nullptr) != 0)
		return (struct ip_addr){};
	return addr;
}

void facts_gather_fabric(const struct site_request *r, struct site_facts *f)
{
	struct site site;
	struct error refusal = {}; // the plan reports this error later
	const unsigned roles = r->roles | f->site.roles;
	if (r->fabric.as != 0 || f->site.bird_roles != 0)
		f->fabric.bird = bird_unit_inspect();
	if (!fabric_is_given(&r->fabric) || site_plan_identify(r, f, &site, &refusal) != 0)
		return;
	f->fabric.login = find_login();
	for (uint32_t i = 0; i < r->fabric.n_uplinks; i++)
		f->fabric.links[i] = network_read_link(r->fabric.uplinks[i]);
	if (site_is_pci(r->fabric.uplinks[0]))
		pci_uplink_inspect(&site, fabric_role(roles), &f->fabric);
	node_file_inspect(&site, fabric_role(roles != 0 ? roles : JOIN_USUAL_ROLES), &r->fabric, f);
}

static uint32_t count_dips(void)
{
	struct message reply;
	if (site_cluster_ask_agent(&reply, &(struct error){}) != 0)
		return 0;
	const uint32_t n = reply.status.n_dips;
	message_fini(&reply);
	return n;
}

int facts_gather(const struct site_request *r, struct site_facts *f, struct error *err)
{
	struct context context;
	struct error damage = {};
	*f = (struct site_facts){ .is_root = geteuid() == 0, .has_systemd = access("/run/systemd/system", F_OK) == 0 };
	f->is_pod = pod_is_of_site();
	if (!f->is_root || (!f->has_systemd && !f->is_pod))
		return 0;
	TRY(facts_read_record(&f->site, err));
	f->used_path = find_used(site_common_paths);
	f->has_authority = system_is_used(SITE_AUTHORITY_DIR "/ca.crt");
	f->has_issuer = system_is_used(SITE_ISSUER_DIR "/ca.crt");
	if (site_verb_sets_up(r->verb))
		TRY(bgp_password_read(SITE_ISSUER_DIR, f->bgp_password, err));
	f->has_rotation = f->is_pod || system_is_used(SITE_ROTATION_FILE);
	f->has_operator = system_is_used(SITE_OPERATOR_DIR "/tls.crt");
	f->has_context = context_read(SITE_DIR, &context, &damage) == 0 && context.tls[0] != '\0';
	SITE_EACH_ROLE (role, JOIN_ALL_ROLES)
		gather_role(role, &f->roles[role]);
	SITE_EACH_ROLE (role, r->verb == SITE_UPGRADE ? f->site.roles : 0)
		if (!f->is_pod)
			TRY(check_outdated(site_roles[role].program, &f->roles[role].is_outdated, err));
	f->origin = origin_read();
	gather_expiry(r, f);
	if (site_is_dedicated(&f->site))
		choose_way(f);
	if (needs_cluster(r, f))
		gather_cluster(r, f);
	if (r->verb == SITE_RESET && needs_cluster(r, f) && !f->cluster.is_member)
		f->cluster.is_refused = is_node_refused(f);
	if (r->verb == SITE_RESET && site_is_dedicated(&f->site))
		f->fabric.n_dips = count_dips();
	if (r->verb == SITE_INIT)
		TRY(gather_authority(r, f, err));
	if (site_verb_sets_up(r->verb))
		gather_machine(r, f);
	TRY(network_read(&f->network, err));
	if (site_verb_sets_up(r->verb))
		gather_hooks(r, f);
	return 0;
}

void facts_fini(struct site_facts *f)
{
	memory_free(f->network.addresses);
}
