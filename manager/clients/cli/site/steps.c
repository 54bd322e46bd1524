#include "manager/clients/cli/site/steps.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "common/base/check.h"
#include "common/io/os/scoped.h"
#include "common/model/value_text.h"
#include "common/tls/certificate_text.h"
#include "manager/clients/cli/cluster/cluster_commands.h"
#include "manager/clients/cli/shell/polling.h"
#include "manager/clients/cli/site/bird_unit.h"
#include "manager/clients/cli/site/cluster.h"
#include "manager/clients/cli/site/configs.h"
#include "manager/clients/cli/site/keys.h"
#include "manager/clients/cli/site/node_file.h"
#include "manager/clients/cli/site/origin.h"
#include "manager/clients/cli/site/pci_uplink.h"
#include "manager/clients/cli/site/resolver_setting.h"
#include "manager/clients/cli/site/resolver_unit.h"
#include "manager/clients/cli/site/restore.h"
#include "manager/clients/cli/site/second_family.h"
#include "manager/clients/cli/site/services.h"
#include "manager/clients/cli/site/system.h"
#include "manager/config/bgp_password.h"
#include "manager/config/config.h"
#include "manager/core/machines/lost_server.h"

enum { DAY_S = 86400, GRACE_DAYS = 366 }; // a machine may be off for so long, and still renew its certificates
constexpr size_t PASSWORD_DIGITS = 24; // 96 bits. Some routers take no more than 25 characters

static int save_record(struct site_run *run, enum site_stage stage, struct error *err)
{
	run->site.stage = stage;
	return context_write_json(SITE_DIR, SITE_RECORD, site_json(&run->site), err);
}

// ---- init and join ----

// Writes the site's record and makes its directories. A sandbox hides only the directories that exist when it starts,
// so those of roles that may come later are made now.
static int claim_machine(struct site_run *run, struct error *err)
{
	TRY(system_make_dir(SITE_DIR, 0755, err));
	TRY(save_record(run, run->site.stage, err));
	const bool knows_origin = site_certified_roles(run->facts) != 0 && run->facts->origin != ORIGIN_UNKNOWN;
	if (!knows_origin)
		TRY(origin_write(run->site.interface, err));
	for (const char *const *dir =
	         WORDS(SITE_AUTHORITY_DIR, SITE_ISSUER_DIR, SITE_OPERATOR_DIR, SITE_LOG_DIR, SITE_MANAGER_BACKUPS);
	     *dir != nullptr; dir++)
		TRY(system_make_dir(*dir, 0700, err));
	SITE_EACH_ROLE (role, JOIN_ALL_ROLES) {
		TRY(system_make_dir(site_roles[role].tls_dir, 0700, err));
		if (role == JOIN_MANAGER || role == JOIN_MUX)
			TRY(system_make_dir(site_roles[role].state_dir, 0700, err));
	}
	return 0;
}

static int make_authority(const struct site_run *run, struct error *err)
{
	char constraints[NAME_CONSTRAINTS_BYTES];
	memcpy(constraints, run->request->ca_constraints, sizeof constraints);
	TRY(keys_allow_subnets(&run->site, constraints, err));
	return keys_create_authority(run->facts->kept_authority, constraints, err);
}

// The copy beside the CA goes wherever the operator keeps that directory, and comes back with `init --restore`.
static int make_bgp_password(const struct site_run *run, struct error *err)
{
	struct token_text drawn;
	const struct fabric *f = &run->request->fabric;
	const char *given = f->password[0] != '\0' ? f->password : run->facts->kept_bgp_password;
	if (f->declines_password)
		return system_remove_all(WORDS(SITE_AUTHORITY_DIR "/" BGP_PASSWORD_FILE, SITE_BGP_PASSWORD), err);
	TRY(token_text_draw(&drawn, err));
	drawn.secret[PASSWORD_DIGITS] = '\0';
	const char *password = given[0] != '\0' ? given : drawn.secret;
	TRY(bgp_password_write(SITE_AUTHORITY_DIR, password, err));
	return bgp_password_write(SITE_ISSUER_DIR, password, err);
}

// Returns true while a node runs without BGP, only to reach the managers.
static bool is_bgp_deferred(const struct site_run *run, enum join_role role)
{
	return join_roles_have(run->site.pending, role) && fabric_defers_bgp(&run->request->fabric);
}

// A restored site goes on with the next number, so that an old manager that comes back sees that it was replaced.
static uint64_t choose_manager_id(const struct site_run *run)
{
	struct certificate c;
	uint64_t id;
	if (keys_read_certificate(site_roles[JOIN_MANAGER].tls_dir, "tls.crt", &c) &&
	    text_parse_u64(c.identity.name, 1, INT64_MAX, &id))
		return id;
	return run->request->backup.last_manager + 1;
}

static int issue_certificate(const struct site_run *run, enum join_role role, struct error *err)
{
	struct identity who = { .role = site_roles[role].identity };
	const struct join_machine machine = site_machine(&run->site);
	char names[JOIN_GATEWAY_TEXT_BYTES];
	text_copy(who.name, sizeof who.name, run->site.name);
	if (role == JOIN_MANAGER)
		text_format(who.name, sizeof who.name, "%llu", (unsigned long long)choose_manager_id(run));
	TRY(keys_issue_into(site_roles[role].tls_dir, &who,
	                    role == JOIN_GATEWAY ? join_gateway_names(&machine, names) : nullptr, KEYS_PROGRAM_DAYS, err));
	if (!run->facts->roles[role].is_started)
		return 0;
	// A manager that has let its certificate expire may be ignoring a jump of the clock, which a restart ends.
	if (role == JOIN_MANAGER && run->facts->roles[role].is_expired)
		return services_restart(role, err);
	return services_reload(role, err);
}

// Returns the machine's context. Without one, it makes a context that names the invitation's manager, or else this
// machine's own.
static struct context find_context(const struct site_run *run)
{
	struct context c;
	struct error damage = {};
	const struct manager_info own = configs_replica(&run->site, 0, false);
	if (context_read(SITE_DIR, &c, &damage) != 0 || c.dir[0] == '\0') {
		c = (struct context){ .dir = SITE_DIR };
		context_add_manager(&c, run->invitation != nullptr ? run->invitation->manager : own.api);
	}
	return c;
}

static int write_config(const struct site_run *run, enum join_role role, struct error *err)
{
	static const struct issuer issuer = { .life_s = KEYS_PROGRAM_DAYS * DAY_S, .grace_s = GRACE_DAYS * DAY_S };
	const struct manager_info founder = configs_replica(&run->site, choose_manager_id(run), false);
	const struct context c = find_context(run);
	const char *file = basename(site_roles[role].config);
	if (role == JOIN_MANAGER)
		return context_write_json(SITE_DIR, file, configs_manager(founder.id, &founder, 1, &issuer), err);
	if (role == JOIN_GATEWAY)
		return context_write_json(SITE_DIR, file, configs_gateway(&run->site, context_managers_json(&c)), err);
	struct fabric fabric = run->request->fabric;
	const bool takes_options = fabric_is_given(&fabric) && role == fabric_role(run->site.roles);
	if (second_family_is_added(run->facts, &run->site) && run->facts->roles[role].has_config) {
		TRY(second_family_write(run->facts, &run->site, role, err));
		if (!takes_options)
			return 0;
	}
	json_t *config = configs_node(&run->site, role, context_managers_json(&c), run->facts->memory_mb);
	if (role == JOIN_AGENT)
		json_object_update_new(config, fabric_make_vm_routing(&fabric, &run->site));
	if (!takes_options)
		return context_write_json(SITE_DIR, file, config, err);
	if (join_roles_have(run->site.pending, role))
		fabric.n_prefixes = 0; // they may yet turn out to be another host's
	if (is_bgp_deferred(run, role))
		fabric.as = 0;
	pci_uplink_configure(&run->facts->fabric.pci, config);
	return node_file_write(role, config, site_keeps_edits(run->facts, role), &fabric, err);
}

static int write_rotation(struct error *err)
{
	static const char rule[] =
		SITE_AUDIT_FILE " {\n  su ananta-manager ananta-manager\n  weekly\n  maxsize 64M\n  rotate 13\n"
						"  compress\n  delaycompress\n  missingok\n  nocreate\n}\n";
	TRY(system_make_dir(SITE_ROTATION_DIR, 0755, err));
	return credentials_write_text(SITE_ROTATION_DIR, basename(SITE_ROTATION_FILE), rule, false, err);
}

static int make_operator(const struct site_run *run, struct error *err)
{
	struct identity roots[SERVER_ROOT_IDENTITIES];
	struct context c = find_context(run);
	(void)server_root_identities(run->site.name, roots);
	text_copy(c.tls, sizeof c.tls, SITE_OPERATOR_DIR);
	TRY(system_make_dir(c.tls, 0700, err));
	TRY(keys_issue_into(c.tls, &roots[0], nullptr, KEYS_LASTING_DAYS, err));
	return context_write(&c, err);
}

// All units are enabled at once, because each call reloads systemd.
static int start_role(struct site_run *run, enum join_role role, struct error *err)
{
	if (!run->are_units_enabled)
		TRY(services_enable(run->site.roles, err));
	run->are_units_enabled = true;
	return services_start(role, err);
}

static int await_role(const struct site_run *run, enum join_role role, struct error *err)
{
	struct site site = run->site;
	if (is_bgp_deferred(run, role))
		site.bird_roles = 0;
	return services_wait(&site, role, run->wait_ms, err);
}

static int stop_role(struct site_run *run, enum join_role role, struct error *err)
{
	run->are_units_enabled = false;
	return services_stop(role, err);
}

// Applies the settings of a new site. The protections that it does not name are on in any new cluster.
static int make_settings(struct site_run *run, struct error *err)
{
	json_t *list = json_pack("[s]", "walls.link_local=closed");
	if (run->request->announces_by_bgp) {
		json_array_append_new(list, json_string("networks.locators=true"));
	} else {
		json_array_append_new(list, json_string("vips.announce=segment"));
		json_array_append_new(list, json_string("networks.snat_to_open=true"));
	}
	TRY(site_cluster_call("settings.set", json_pack("{s:o}", "assignments", list), err));
	return save_record(run, SITE_MEMBER, err);
}

static int make_pool(struct site_run *run, struct error *err)
{
	json_auto_t *args =
		json_pack("{s:s, s:{s:[s]}}", "name", POOL_DEFAULT, "document", "addresses", run->request->pool);
	int code = site_cluster_call("pool.set", json_copy(args), err); // an existing pool keeps its other fields
	if (code == ERR_NOT_FOUND) {
		json_object_set_new(args, "if_version", json_integer(0));
		code = site_cluster_call("pool.put", json_copy(args), err);
	}
	if (code != 0)
		return code;
	text_copy(run->site.pool, sizeof run->site.pool, run->request->pool);
	return save_record(run, run->site.stage, err);
}

// The other machines get their prefixes when they join.
static int add_prefixes(struct site_run *run, struct error *err)
{
	struct site *s = &run->site;
	for (const struct ip_prefix *p = s->prefixes; p < s->prefixes + s->n_prefixes; p++)
		TRY(site_cluster_call("host.prefixes", json_pack("{s:s, s:s}", "name", s->name, "add", IP_PREFIX_TEXT(p)),
		                      err));
	s->are_prefixes_added = true;
	return save_record(run, s->stage, err);
}

static int list_gateway(struct site_run *run, struct error *err)
{
	struct http_gateway g = {};
	text_copy(g.name, sizeof g.name, run->site.name);
	TRY(gateway_url_parse(SITE_GATEWAY_URL_TEXT(&run->site), g.url, err));
	TRY(site_cluster_send(&(struct change){ .key = object_key_of(OBJECT_GATEWAY, &g), .gateway = &g }, err));
	run->site.is_gateway_listed = true;
	return save_record(run, run->site.stage, err);
}

// ---- reset ----

static int make_backup_dir(struct site_run *run, struct error *err)
{
	char dir[sizeof run->backup_dir];
	if (run->backup_dir[0] != '\0')
		return 0;
	text_format(dir, sizeof dir, SITE_BACKUPS_DIR "/ananta-%s-XXXXXX", CERTIFICATE_DAY_TEXT((uint64_t)time(nullptr)));
	TRY(system_make_dir(SITE_BACKUPS_DIR, 0755, err));
	if (mkdtemp(dir) == nullptr)
		return error_set(err, ERR_IO, SITE_BACKUPS_DIR ": %s", strerror(errno));
	memcpy(run->backup_dir, dir, sizeof dir);
	return 0;
}

// The managers may refuse a backup. That is only a warning, because the data itself is copied, too.
static int back_up(struct site_run *run, struct error *err)
{
	char file[PATH_MAX];
	SCOPED(cli_fini) struct cli cli = {};
	TRY(make_backup_dir(run, err));
	text_format(file, sizeof file, "%s/cluster.ananta", run->backup_dir);
	if (site_cluster_connect_operator(&cli, &run->warning) != 0 || backup_save(&cli, file, &run->warning) != 0)
		error_prefix(&run->warning, "the backup will hold only the manager's files: ");
	return 0;
}

// The cp of coreutils 9.1 looks for the parents of an absolute path in its working directory.
static int copy_with_parents(const char *path, const char *dir, struct error *err)
{
	SCOPED_FD const int here = open(".", O_PATH | O_CLOEXEC);
	CHECK(chdir("/") == 0);
	const int code = system_run(WORDS("cp", "--archive", "--parents", "--sparse=always", path, dir), err);
	if (here >= 0) // later steps may read files whose paths are relative
		CHECK(fchdir(here) == 0);
	return code;
}

static int copy_to_backup(struct site_run *run, const char *const *paths, struct error *err)
{
	TRY(make_backup_dir(run, err));
	for (; *paths != nullptr; paths++)
		if (system_is_used(*paths))
			TRY(copy_with_parents(*paths, run->backup_dir, err));
	return system_run(WORDS("sync", "--file-system", run->backup_dir), err);
}

// The copy's record does not say that the machine is leaving, so `init` or `join` can start from it.
static int keep_data(struct site_run *run, struct error *err)
{
	char dir[PATH_MAX];
	struct site kept = run->site;
	kept.stage = run->facts->site.stage == SITE_BEGUN ? SITE_BEGUN : SITE_MEMBER;
	TRY(copy_to_backup(run, WORDS(SITE_DIR, site_roles[JOIN_MANAGER].state_dir, SITE_MANAGER_BACKUPS, SITE_LOG_DIR),
	                   err));
	text_format(dir, sizeof dir, "%s" SITE_DIR, run->backup_dir);
	return context_write_json(dir, SITE_RECORD, site_json(&kept), err);
}

static int remove_files(struct site_run *run, struct error *err)
{
	TRY(save_record(run, SITE_LEFT, err));
	TRY(system_remove_all(site_common_paths, err));
	if (system_is_used(site_roles[JOIN_MANAGER].state_dir)) // otherwise they may be all that is left of a lost site
		TRY(system_remove(SITE_MANAGER_BACKUPS, err));
	if (!run->facts->is_pod)
		(void)rmdir(SITE_MANAGER_BACKUPS);
	TRY(system_remove(SITE_DIR "/" SITE_ORIGIN, err));
	SITE_EACH_ROLE (role, JOIN_ALL_ROLES) {
		const struct site_role_info *info = &site_roles[role];
		if (join_roles_have(run->site.roles, role))
			TRY(system_remove_all(
				WORDS(info->config, info->tls_dir, info->state_dir, role == JOIN_AGENT ? SITE_AGENT_DIR : nullptr),
				err));
		if (run->facts->is_pod) // as in system_remove
			continue;
		(void)rmdir(info->tls_dir);
		if (info->state_dir != nullptr)
			(void)rmdir(info->state_dir);
	}
	(void)rmdir("/var/lib/ananta");
	if (!run->facts->is_pod)
		TRY(system_run(WORDS("systemctl", "daemon-reload"), err));
	run->site.stage = SITE_ABSENT;
	return system_remove(SITE_DIR "/" SITE_RECORD, err);
}

// The configuration goes last, because the next run recognises the removed manager by it.
static int discard_manager(struct site_run *run, struct error *err)
{
	const struct site_role_info *info = &site_roles[JOIN_MANAGER];
	if (run->facts->is_pod) // it has exited, and stays away until its configuration changes
		return system_remove_all(WORDS(info->state_dir, info->config), err);
	TRY(services_stop(JOIN_MANAGER, err));
	TRY(copy_to_backup(run, WORDS(info->state_dir), err));
	// The directory itself stays, since the sandboxes of the running programs hide it.
	TRY(system_run(WORDS("find", info->state_dir, "-mindepth", "1", "-delete"), err));
	return system_remove(info->config, err);
}

static int clean_up(enum join_role role, struct error *err)
{
	return system_run(WORDS(site_roles[role].program, "--config", site_roles[role].config, "--clean-up"), err);
}

// Waits until the managers answer, since the routers need a moment to pass the node's address on. It alternates between
// the uplink and the machine's own routes, since the managers may only have been away.
static int await_managers(const struct site_run *run, struct error *err)
{
	enum { ROUTES_MS = 15000 };
	struct site_request request = *run->request;
	struct polling polling = polling_begin(250, 1000, ROUTES_MS);
	int code;
	bool uses_uplink = false;
	do {
		uses_uplink = !uses_uplink;
		site_cluster_use_uplink(&run->site, uses_uplink);
		code = membership_preview(&run->site, run->facts, run->invitation, &request, err);
	} while (code == ERR_UNAVAILABLE && polling_pause(&polling));
	if (code == ERR_UNAVAILABLE)
		error_prefix(err, "the uplink does not lead to the managers either. Do the routers accept this machine's "
		                  "address, and is it unique? ");
	return code;
}

// The address of a node that was not admitted may be another node's, so it must not stay in the fabric.
static int disconnect_uplink(const struct site *s, enum join_role role, struct error *err)
{
	TRY(services_stop(role, err));
	TRY(clean_up(role, err));
	TRY(pci_uplink_give_back(s, role, err));
	return bird_unit_give_back(role, err);
}

// Gets certificates for the pending roles. A first `join` that has certainly failed leaves nothing behind. After any
// other failure, the keys must stay for the next attempt.
static int enrol_roles(struct site_run *run, unsigned roles, struct error *err)
{
	const bool uses_uplink = run->request->joins_through_uplink;
	int code = uses_uplink ? await_managers(run, err) : 0;
	if (code == 0)
		code = membership_enrol(&run->site, run->facts, run->invitation, err);
	if (code == 0) {
		run->site.pending = 0;
		TRY(save_record(run, SITE_MEMBER, err));
		membership_forget_requests(roles);
		return 0;
	}
	if (uses_uplink && disconnect_uplink(&run->site, fabric_role(roles), &run->warning) != 0)
		return code;
	if (run->facts->site.stage == SITE_ABSENT && code != ERR_TIMEOUT && code != ERR_IO)
		(void)!remove_files(run, &run->warning);
	return code;
}

static void drain_role(struct site_run *run, enum join_role role)
{
	if (role == JOIN_MUX)
		membership_drain_mux(&run->warning);
	else
		membership_drain(run->wait_ms, &run->warning);
}

static int leave_role(struct site_run *run, enum join_role role, struct error *err)
{
	if (role == JOIN_MANAGER)
		return membership_leave(role, err);
	const int code = role == JOIN_GATEWAY ? membership_unlist_gateway(run->site.name, &run->warning)
	                                      : membership_leave(role, &run->warning);
	if (code != 0)
		error_prefix(&run->warning,
		             "run `anantactl %s remove %s` on a manager: ", role == JOIN_AGENT ? "host" : site_roles[role].name,
		             run->site.name);
	return 0;
}

static int unlist_resolver(struct error *err)
{
	SCOPED(cli_fini) struct cli cli = {};
	TRY(site_cluster_connect_operator(&cli, err));
	TRY(client_query(cli.client, query_all(OBJECT_CLUSTER, 0), &cli.state, err));
	const struct resolver_addresses own = resolver_setting_find_own(&cli.state.settings);
	cli_fini(&cli); // site_cluster_call makes its own connection
	return own.n > 0 ? site_cluster_call("settings.set", resolver_setting_make_args(&own, '-', false), err) : 0;
}

// The resolver goes before the first role, while the managers still accept this machine.
static int leave_site(struct site_run *run, enum join_role role, struct error *err)
{
	struct error refusal = {};
	if (system_is_used(RESOLVER_UNIT_FILE) && unlist_resolver(&refusal) != 0)
		error_prefix(&refusal, "run `anantactl resolver disable --address ADDRESS` on a manager: ");
	TRY(resolver_unit_remove(err));
	const int code = leave_role(run, role, err);
	if (run->warning.code == 0)
		run->warning = refusal;
	return code;
}

// ---- cluster recover ----

// Restarts the manager with a note that tells it to go on alone. The restart is one job of systemd, so the manager runs
// again even if this command is killed. The note must not outlast a failure, or some later start would take the other
// managers for lost.
static int go_alone(const struct site_run *run, struct error *err)
{
	char note[PATH_MAX];
	struct manager_config config;
	struct polling polling = polling_begin(50, 250, run->wait_ms);
	const struct site_role_info *info = &site_roles[JOIN_MANAGER];
	TRY(manager_config_read_file(info->config, &config, err));
	text_format(note, sizeof note, "%s/" MANAGER_ALONE_NOTE, config.data_dir);
	int code = credentials_write_text(config.data_dir, MANAGER_ALONE_NOTE, "\n", false, err);
	if (code == 0)
		code = services_restart(JOIN_MANAGER, err);
	while (code == 0 && access(note, F_OK) == 0)
		if (!polling_pause(&polling))
			code =
				error_set(err, ERR_TIMEOUT, "the manager does not go on alone; see `journalctl -u %s`", info->program);
	(void)unlink(note);
	return code != 0 ? code : membership_refresh_context(err);
}

int steps_run(struct site_run *run, const struct site_step *step, struct error *err)
{
	const enum join_role role = step->roles != 0 ? (enum join_role)__builtin_ctz(step->roles) : JOIN_MANAGER;
	run->warning = (struct error){};
	if (run->request->verb == SITE_RESET && step->kind != STEP_BACKUP && run->site.stage < SITE_LEAVING)
		TRY(save_record(run, SITE_LEAVING, err));
	switch (step->kind) {
	case STEP_CLAIM: return claim_machine(run, err);
	case STEP_ORIGIN: return origin_write(run->site.interface, err);
	case STEP_DISCARD: return discard_manager(run, err);
	case STEP_AUTHORITY: return make_authority(run, err);
	case STEP_BGP_PASSWORD: return make_bgp_password(run, err);
	case STEP_ISSUER: return keys_create_issuer(run->facts->kept_authority, err);
	case STEP_RENEW_AUTHORITY: return keys_renew_authority(run->request->authority, &run->warning, err);
	case STEP_CERTIFICATE: return issue_certificate(run, role, err);
	case STEP_ENROL: return enrol_roles(run, step->roles, err);
	case STEP_ADDRESSES: return membership_add_address(&run->site, run->facts, run->invitation, err);
	case STEP_CONFIG: return write_config(run, role, err);
	case STEP_TAKE_NICS: return pci_uplink_take(&run->site, role, err);
	case STEP_BORROW_BIRD: return bird_unit_borrow(role, err);
	case STEP_ROTATION: return write_rotation(err);
	case STEP_CONTEXT: return make_operator(run, err);
	case STEP_START: return start_role(run, role, err);
	case STEP_WAIT: return await_role(run, role, err);
	case STEP_SETTINGS: return make_settings(run, err);
	case STEP_RESTORE:
		TRY(restore_site(&run->site, run->request, &run->warning, err));
		return save_record(run, SITE_MEMBER, err);
	case STEP_POOL: return make_pool(run, err);
	case STEP_PREFIXES: return add_prefixes(run, err);
	case STEP_LIST_GATEWAY: return list_gateway(run, err);
	case STEP_BACKUP: return back_up(run, err);
	case STEP_DRAIN: drain_role(run, role); return 0;
	case STEP_STOP: return stop_role(run, role, err);
	case STEP_CLEAN_UP: return clean_up(role, err);
	case STEP_GIVE_BACK_BIRD: return bird_unit_give_back(role, err);
	case STEP_GIVE_BACK_NICS: return pci_uplink_give_back(&run->site, role, err);
	case STEP_LEAVE: return leave_site(run, role, err);
	case STEP_KEEP_DATA: return keep_data(run, err);
	case STEP_KEEP_AUTHORITY: return copy_to_backup(run, WORDS(SITE_AUTHORITY_DIR), err);
	case STEP_REMOVE: TRY(resolver_unit_remove(err)); return remove_files(run, err);
	case STEP_GO_ALONE: return go_alone(run, err);
	case STEP_RESTART: return system_run(WORDS("systemctl", "restart", site_roles[role].program), err);
	}
	return 0;
}
