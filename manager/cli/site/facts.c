#include "manager/cli/site/facts.h"

#include <sys/statvfs.h>
#include <time.h>
#include <unistd.h>

#include "common/base/memory.h"
#include "common/io/json_reader.h"
#include "common/packet/signed/path_probe.h"
#include "common/packet/signed/pin.h"
#include "manager/cli/shell/polling.h"
#include "manager/cli/site/choice.h"
#include "manager/cli/site/cluster.h"
#include "manager/cli/site/keys.h"
#include "manager/cli/site/system.h"

#define RECORD_PATH SITE_DIR "/" SITE_RECORD

enum { RECORD_BYTES_MAX = 1 << 16, ELECTION_MS = 3000 };

static int read_record(struct site *s, struct error *err)
{
	json_t *document;
	if (!system_is_used(RECORD_PATH))
		return 0;
	if (json_read_file(RECORD_PATH, RECORD_BYTES_MAX, &document, err) != 0)
		return err->code;
	const int code = site_from_json(document, s, err);
	json_decref(document);
	return code != 0 ? error_prefix(err, RECORD_PATH ": ") : 0;
}

static const char *find_used(const char *const *paths)
{
	while (*paths != NULL && !system_is_used(*paths))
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
	for (size_t i = 0; i < sizeof needs / sizeof *needs; i++)
		if (needs[i].role == role && network_is_port_taken(needs[i].port, needs[i].is_udp))
			return needs[i].port;
	return 0;
}

static void gather_role(enum join_role role, struct role_facts *f)
{
	const struct site_role_info *info = &site_roles[role];
	struct certificate certificate;
	char *unit =
		system_ask(WORDS("systemctl", "show", "--property=LoadState,ActiveState,UnitFileState", info->program));
	f->is_installed =
		unit != NULL && strstr(unit, "=loaded\n") != NULL && system_says(WORDS(info->program, "--version"), "");
	f->is_started = unit != NULL && strstr(unit, "=active\n") != NULL && strstr(unit, "=enabled\n") != NULL;
	memory_free(unit);
	f->has_certificate = keys_read_certificate(info->tls_dir, "tls.crt", &certificate);
	f->is_expired = f->has_certificate && certificate.until_s <= (uint64_t)time(NULL);
	f->has_config = system_is_used(info->config);
	f->used_path = find_used(WORDS(info->config, info->tls_dir, info->state_dir));
	f->taken_port = f->has_config ? 0 : find_taken_port(role);
}

static const char *find_firewall(void)
{
	if (system_says(WORDS("systemctl", "is-active", "firewalld"), "active"))
		return "firewalld";
	if (system_says(WORDS("iptables", "-S", "INPUT"), "-P INPUT DROP"))
		return system_is_used("/etc/ufw/ufw.conf") ? "ufw" : "iptables";
	bool drops = false;
	char *chains = system_ask(WORDS("nft", "list", "chains"));
	for (char *rest = chains, *line; (line = strsep(&rest, "\n")) != NULL;)
		drops |= strstr(line, "hook input") != NULL && strstr(line, "policy drop") != NULL;
	memory_free(chains);
	return drops ? "nftables" : NULL;
}

uint64_t facts_memory_mb(void)
{
	return (uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE) >> 20;
}

static int gather_machine(const struct site_request *r, struct site_facts *f, struct error *err)
{
	struct statvfs disk;
	(void)gethostname(f->host_name, sizeof f->host_name - 1);
	f->has_jq = system_says(WORDS("jq", "--version"), "");
	f->memory_mb = facts_memory_mb();
	const bool has_disk = statvfs(site_roles[JOIN_MANAGER].state_dir, &disk) == 0 ||
	                      statvfs("/var/lib/ananta", &disk) == 0 || statvfs("/var/lib", &disk) == 0;
	f->free_disk_mb = has_disk ? disk.f_bavail * disk.f_frsize >> 20 : UINT32_MAX;
	f->firewall = find_firewall();
	const uint16_t port = choice_gateway_port(r, f);
	if (!f->roles[JOIN_GATEWAY].has_config && network_is_port_taken(port, false))
		f->roles[JOIN_GATEWAY].taken_port = port;
	if (r->verb == SITE_JOIN)
		(void)network_find_source(&r->manager, &f->source);
	return network_read(&f->network, err);
}

// The mux leaves before the agent, so the agent's certificate is good for longer.
static void gather_cluster(struct site_facts *f)
{
	const enum join_role asker = f->roles[JOIN_AGENT].has_certificate ? JOIN_AGENT
	                             : f->roles[JOIN_MUX].has_certificate ? JOIN_MUX
	                                                                  : JOIN_GATEWAY;
	const char *tls_dir = f->has_operator ? SITE_OPERATOR_DIR : site_roles[asker].tls_dir;
	const uint64_t own_id = join_roles_have(f->site.roles, JOIN_MANAGER) ? site_cluster_own_id() : 0;
	const struct cluster_view *view;
	struct error err = { 0 };
	struct polling polling = polling_begin(100, 500, ELECTION_MS);
	do {
		if (site_cluster_view(tls_dir, &view, &err) != 0)
			return;
		f->cluster.has_leader = cluster_view_leader(view) != NULL;
	} while (!f->cluster.has_leader && cluster_view_best(view)->id != 0 && polling_pause(&polling));
	for (const struct replica_view *m = view->items; m < view->items + view->n; m++) {
		const bool is_other = m->is_member && m->info.id != own_id;
		f->cluster.is_member |= m->is_member && !is_other;
		f->cluster.n_others += is_other;
		f->cluster.n_others_up += is_other && m->has_answered;
	}
}

int facts_gather(const struct site_request *r, struct site_facts *f, struct error *err)
{
	struct context context;
	struct error damage = { 0 };
	*f = (struct site_facts){ .is_root = geteuid() == 0, .has_systemd = access("/run/systemd/system", F_OK) == 0 };
	if (!f->is_root || !f->has_systemd)
		return 0;
	if (read_record(&f->site, err) != 0)
		return err->code;
	f->used_path = find_used(site_common_paths);
	f->has_authority = system_is_used(SITE_AUTHORITY_DIR "/ca.crt");
	f->has_issuer = system_is_used(SITE_ISSUER_DIR "/ca.crt");
	f->has_rotation = system_is_used(SITE_ROTATION_FILE);
	f->has_operator = system_is_used(SITE_OPERATOR_DIR "/tls.crt");
	f->has_context = context_read(SITE_DIR, &context, &damage) == 0 && context.tls[0] != '\0';
	SITE_EACH_ROLE (role, JOIN_ALL_ROLES)
		gather_role(role, &f->roles[role]);
	if (r->verb != SITE_RESET)
		return gather_machine(r, f, err);
	if (f->site.stage != SITE_ABSENT && f->site.stage != SITE_LEFT)
		gather_cluster(f);
	return 0;
}

void facts_fini(struct site_facts *f)
{
	memory_free(f->network.addresses);
}
