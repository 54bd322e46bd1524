#include "manager/clients/cli/site/plan.h"

#include "common/base/scope.h"
#include "common/model/value_text.h"
#include "manager/clients/cli/site/choice.h"
#include "manager/clients/cli/site/fabric_precheck.h"
#include "manager/clients/cli/site/pci_uplink.h"
#include "manager/clients/cli/site/plan_maintenance.h"
#include "manager/clients/cli/site/precheck.h"
#include "manager/clients/cli/site/second_family.h"

enum { MANAGER = 1 << JOIN_MANAGER, NODES = 1 << JOIN_MUX | 1 << JOIN_AGENT, GATEWAY = 1 << JOIN_GATEWAY };
enum { LEAST_MEMORY_MB = 400, LEAST_DISK_MB = 150 };

unsigned site_certified_roles(const struct site_facts *f)
{
	unsigned roles = 0;
	SITE_EACH_ROLE (role, f->site.roles & ~f->site.pending)
		roles |= (unsigned)f->roles[role].has_certificate << role;
	return f->cluster.is_removed ? roles & ~(unsigned)MANAGER : roles;
}

static const char *find_foreign_path(const struct site_facts *f, unsigned roles)
{
	const bool is_new = f->site.stage == SITE_ABSENT;
	SITE_EACH_ROLE (role, is_new ? JOIN_ALL_ROLES : roles & ~f->site.roles)
		if (f->roles[role].used_path != nullptr)
			return f->roles[role].used_path;
	return is_new ? f->used_path : nullptr;
}

static int check_system(const struct site_facts *f, struct error *err)
{
	if (!f->is_root)
		return error_set(err, ERR_DENIED, "only root can do this; use sudo");
	if (!f->has_systemd && !f->is_pod)
		return error_set(err, ERR_NOT_FOUND,
		                 "systemd does not run on this machine; see docs/guides/installing-by-hand.md");
	return 0;
}

// ---- clones ----

static bool has_own_address(const struct site_facts *f)
{
	if (site_is_dedicated(&f->site))
		return true; // its program sets it
	return choice_find_address(&f->network, nullptr, &site_address(&f->site, false)->addr) != nullptr;
}

// Returns true if the site's files may belong to another machine. Without a noted MAC address, a machine whose address
// has changed cannot be told from a clone.
static bool may_be_clone(const struct site_facts *f)
{
	if (f->site.stage == SITE_ABSENT)
		return false;
	if (f->origin == ORIGIN_ELSEWHERE)
		return true;
	return !has_own_address(f) && (f->origin == ORIGIN_UNKNOWN || f->cluster.is_up);
}

static int check_not_clone(const struct site_facts *f, struct error *err)
{
	if (site_certified_roles(f) == 0 || has_own_address(f) || !may_be_clone(f))
		return 0;
	return error_set(err, ERR_CONFLICT,
	                 "this machine has the files of %s, but no longer has its address %s. If it is a clone, run "
	                 "`anantactl reset` first: that deletes only the copied files, and leaves the original alone",
	                 f->site.name, IP_ADDR_TEXT(&site_address(&f->site, false)->addr));
}

static void warn_of_other_origin(const struct site_facts *f, struct site_plan *p)
{
	if (may_be_clone(f) && has_own_address(f))
		site_plan_warn(p,
		               "these files were made on a machine with another MAC address. If this is a clone of %s, run "
		               "`anantactl reset`. If only its NIC is new, delete " SITE_DIR "/" SITE_ORIGIN,
		               f->site.name);
}

// ---- init and join: the checks ----

// Returns true if --uplink differs from the recorded uplinks. A member of a site need not repeat the option.
static bool changes_uplinks(const struct site_request *r, const struct site_facts *f)
{
	if (f->site.stage == SITE_ABSENT || (r->fabric.n_uplinks == 0 && site_certified_roles(f) != 0))
		return false;
	return strcmp(r->fabric.uplinks[0], f->site.uplinks[0]) != 0 ||
	       strcmp(r->fabric.uplinks[1], f->site.uplinks[1]) != 0;
}

static int check_record(const struct site_request *r, const struct site_facts *f, struct error *err)
{
	if (f->site.stage >= SITE_LEAVING)
		return error_set(err, ERR_CONFLICT, "a reset of this machine is unfinished; run `anantactl reset` again");
	TRY(check_not_clone(f, err));
	if (f->is_other_cluster)
		return error_set(err, ERR_CONFLICT,
		                 "this machine belongs to another site than the token; run `anantactl reset` first");
	if (f->site.stage != SITE_ABSENT && !f->site.is_founder && r->verb == SITE_INIT)
		return error_set(err, ERR_CONFLICT,
		                 "`anantactl join` has been run on this machine; run it again to finish or to add a role, or "
		                 "run `anantactl reset` first");
	if (r->restore != nullptr && f->site.stage == SITE_MEMBER && f->cluster.cluster_id != r->backup.cluster_id)
		return error_set(err, ERR_CONFLICT,
		                 "--restore: this machine is part of a site already; run `anantactl reset` first, or restore "
		                 "into that site with `anantactl cluster restore`");
	if (changes_uplinks(r, f))
		return error_set(err, ERR_CONFLICT,
		                 "this machine was set up with another --uplink; to change that, run `anantactl reset` first");
	if (f->site.is_founder && r->verb == SITE_JOIN && !f->cluster.is_removed)
		return error_set(
			err, ERR_CONFLICT,
			"`anantactl init` has been run on this machine; run `join` on another one, or `anantactl reset` first");
	return 0;
}

static int check_machine(const struct site_facts *f, unsigned roles, struct error *err)
{
	const char *foreign = find_foreign_path(f, roles);
	if (foreign != nullptr)
		return error_set(err, ERR_CONFLICT,
		                 "%s was not made by `init` or `join`, which do not overwrite an installation by hand; stop "
		                 "its services and move its files away first",
		                 foreign);
	SITE_EACH_ROLE (role, roles) {
		const struct role_facts *facts = &f->roles[role];
		if (!facts->is_installed)
			return error_set(err, ERR_NOT_FOUND,
			                 "%s or its unit is not installed; install the package ananta, or choose other --roles",
			                 site_roles[role].program);
		if (facts->kernel_refusal[0] != '\0')
			return error_set(err, ERR_IO, "the %s cannot run on this machine: %s", site_roles[role].name,
			                 facts->kernel_refusal);
		if (!facts->has_config && facts->taken_port != 0)
			return error_set(
				err, ERR_CONFLICT, "the %s needs port %u, which another program uses; `ss -lntup` names it%s",
				site_roles[role].name, facts->taken_port, role == JOIN_GATEWAY ? ", and --port chooses another" : "");
	}
	if (!f->has_jq)
		return error_set(err, ERR_NOT_FOUND, "jq is not installed, and the units need it");
	if (f->memory_mb < LEAST_MEMORY_MB)
		return error_set(err, ERR_LIMIT, "this machine has %u MB of memory, and needs at least %d",
		                 (unsigned)f->memory_mb, LEAST_MEMORY_MB);
	if ((roles & MANAGER) != 0 && !f->roles[JOIN_MANAGER].has_config && f->free_disk_mb < LEAST_DISK_MB)
		return error_set(err, ERR_LIMIT, "/var/lib has %u MB free, and a manager needs at least %d",
		                 (unsigned)f->free_disk_mb, LEAST_DISK_MB);
	return 0;
}

static int check_network(const struct site_facts *f, unsigned roles, struct site_plan *p, struct error *err)
{
	struct precheck_warnings warnings = {};
	if (site_is_dedicated(&p->site))
		return 0;
	const int code = precheck_network(f, &p->site, roles, &warnings, err);
	for (uint32_t i = 0; i < warnings.n; i++)
		site_plan_warn(p, "%s", warnings.items[i]);
	return code;
}

static bool range_has(const struct addr_range *range, const struct ip_addr *addr)
{
	return ip_addr_compare(&range->first, addr) <= 0 && ip_addr_compare(addr, &range->last) <= 0;
}

static int check_pool(const struct site_request *r, const struct machine_network *n, struct site_plan *p,
                      struct error *err)
{
	const struct ip_prefix *missed = nullptr;
	for (const struct addr_range *range = r->ranges; range < r->ranges + r->n_ranges; range++) {
		const bool is_ip6 = !ip_addr_is_v4(&range->first);
		const struct optional_prefix *own = &p->site.addresses[is_ip6];
		const bool has_own = own->is_set && choice_find_address(n, p->site.interface, &own->prefix.addr) != nullptr;
		if (!has_own && r->announces_by_bgp)
			continue;
		if (!has_own)
			return error_set(err, ERR_INVALID, "--pool: needs an IPv%d address of this machine on %s", is_ip6 ? 6 : 4,
			                 p->site.interface);
		if (range_has(range, &own->prefix.addr))
			return error_set(err, ERR_INVALID, "--pool: contains this machine's address %s; give only unused addresses",
			                 IP_ADDR_TEXT(&own->prefix.addr));
		if (range_has(range, &n->routes[is_ip6].gateway))
			return error_set(err, ERR_INVALID, "--pool: contains the gateway %s; give only unused addresses",
			                 IP_ADDR_TEXT(&n->routes[is_ip6].gateway));
		const struct addr_range subnet = addr_range_of_prefix(&own->prefix);
		if (!is_ip6 && (range_has(range, &subnet.first) || range_has(range, &subnet.last)))
			return error_set(
				err, ERR_INVALID,
				"--pool: contains the network or broadcast address of %s; give a range FIRST-LAST without it",
				IP_PREFIX_TEXT(&own->prefix));
		if (!ip_prefix_contains(&own->prefix, &range->first) || !ip_prefix_contains(&own->prefix, &range->last))
			missed = &own->prefix;
	}
	if (missed != nullptr && !r->announces_by_bgp)
		site_plan_warn(
			p,
			"the pool is not within the subnet of %s, so no mux can answer for its VIPs. Choose addresses of that "
			"subnet, or add routing: docs/guides/segment.md",
			IP_PREFIX_TEXT(missed));
	return 0;
}

// ---- init and join: the steps ----

static void plan_authority(const struct site_request *r, const struct site_facts *f, struct site_plan *p)
{
	static const char effect[] = "contexts, browsers and surviving machines of the old site will not trust this one";
	if (f->kept_authority != nullptr)
		site_plan_add(p, STEP_AUTHORITY, 0, "use the certificate authority in %.150s", f->kept_authority);
	else
		site_plan_add(p, STEP_AUTHORITY, 0, "create a certificate authority in " SITE_AUTHORITY_DIR);
	if (f->lacks_kept_certificate)
		site_plan_warn(p,
		               "there is no ca.crt beside ca.key, so the CA gets a new certificate, and %s. Each of them has "
		               "a copy of the old ca.crt",
		               effect);
	else if (f->kept_authority == nullptr && r->restore != nullptr)
		site_plan_warn(p, "without --authority the site gets a new CA, so %s", effect);
}

// A site that exists, or is restored, gets no new password, because its routers would not have it.
static void plan_bgp_password(const struct site_request *r, const struct site_facts *f, struct site_plan *p)
{
	const char *given = r->fabric.password[0] != '\0' ? r->fabric.password : f->kept_bgp_password;
	const bool is_new = f->site.stage != SITE_MEMBER && r->restore == nullptr && f->bgp_password[0] == '\0';
	const bool runs_bird = r->fabric.as != 0 || (r->announces_by_bgp && !r->fabric.uses_own_daemon);
	if (r->fabric.declines_password && f->site.stage != SITE_MEMBER && f->bgp_password[0] != '\0')
		site_plan_add(p, STEP_BGP_PASSWORD, 0, "delete the BGP password of the earlier attempt");
	else if (r->fabric.declines_password)
		return;
	else if (given[0] != '\0' && f->site.stage != SITE_MEMBER && strcmp(given, f->bgp_password) != 0)
		site_plan_add(p, STEP_BGP_PASSWORD, 0,
		              "keep the BGP password in " SITE_BGP_PASSWORD ", for the machines that join");
	else if (is_new && runs_bird)
		site_plan_add(p, STEP_BGP_PASSWORD, 0,
		              "create a BGP password in " SITE_BGP_PASSWORD ", which the routers need too");
	else if (given[0] != '\0' && r->fabric.as == 0 && strcmp(given, f->bgp_password) != 0)
		site_plan_warn(p, "the password is ignored, because the site exists; see docs/reference/fabric.md");
}

static void plan_founder_files(const struct site_request *r, const struct site_facts *f, unsigned roles,
                               struct site_plan *p)
{
	if (!f->has_issuer && !f->has_authority)
		plan_authority(r, f, p);
	if (f->has_issuer && !f->is_issuer_expired && r->authority != nullptr && f->site.stage == SITE_MEMBER &&
	    r->restore == nullptr)
		site_plan_warn(p, "--authority is ignored, because this site has its CA already");
	if (strlen(r->ca_constraints) > strlen(NAME_CONSTRAINTS_PRIVATE) &&
	    (f->has_issuer || (f->kept_authority != nullptr && !f->lacks_kept_certificate)))
		site_plan_warn(p, "--ca-names is ignored, because the CA exists; `anantactl pki rotate --new-ca` takes it");
	plan_bgp_password(r, f, p);
	if (!f->has_issuer)
		site_plan_add(p, STEP_ISSUER, 0, "create the issuer that renews certificates in " SITE_ISSUER_DIR);
	SITE_EACH_ROLE (role, roles) {
		const struct site_role_info *info = &site_roles[role];
		if (!f->roles[role].has_certificate || f->roles[role].is_expired)
			site_plan_add(p, STEP_CERTIFICATE, 1u << role, "create a key and a certificate in %s", info->tls_dir);
		if (!f->roles[role].has_config)
			site_plan_add(p, STEP_CONFIG, 1u << role, "write %s", info->config);
	}
}

// A manager's configuration comes from the managers' answer, so it belongs to the enrolment.
static void plan_joiner_files(const struct site_facts *f, unsigned roles, struct site_plan *p)
{
	const unsigned missing = roles & p->site.pending;
	if (missing != 0)
		site_plan_add(p, STEP_ENROL, missing, "create keys, and use the token to get certificates for: %s",
		              JOIN_ROLES_TEXT(missing));
	SITE_EACH_ROLE (role, f->is_pod && f->has_issuer ? roles & ~missing : 0)
		if (f->roles[role].is_expired)
			site_plan_add(p, STEP_CERTIFICATE, 1u << role, "create a key and a certificate in %s",
			              site_roles[role].tls_dir);
	SITE_EACH_ROLE (role, roles & (f->is_pod ? NODES : NODES | GATEWAY))
		if (!f->roles[role].has_config)
			site_plan_add(p, STEP_CONFIG, 1u << role, "write %s", site_roles[role].config);
}

static void plan_services(const struct site_facts *f, unsigned roles, struct site_plan *p)
{
	SITE_EACH_ROLE (role, f->is_pod ? 0 : roles)
		if (!f->roles[role].is_started || (role == JOIN_MANAGER && f->cluster.is_removed))
			site_plan_add(p, STEP_START, 1u << role, "enable and start %s.service", site_roles[role].program);
	SITE_EACH_ROLE (role, f->is_pod ? roles & MANAGER : roles) // the other pods start in their own time
		site_plan_add(p, STEP_WAIT, 1u << role, "wait until the %s serves", site_roles[role].name);
}

static void plan_bird(const struct site_facts *f, struct site_plan *p)
{
	if (p->site.bird_roles != 0 && !f->fabric.bird.is_serving)
		site_plan_add(p, STEP_BORROW_BIRD, p->site.bird_roles, "run bird.service with /etc/bird/ananta.conf");
}

// Applies the fabric options to an existing configuration. The program stops first, so an interrupted run cannot leave
// it running with the old options.
static void plan_fabric(const struct site_facts *f, struct site_plan *p)
{
	const enum join_role role = fabric_role(p->site.roles);
	const bool is_outdated =
		f->roles[role].has_config && f->fabric.changes_config && !second_family_is_added(f, &p->site);
	if (is_outdated) {
		site_plan_add(p, STEP_STOP, 1u << role, "stop %s.service", site_roles[role].program);
		site_plan_add(p, STEP_CONFIG, 1u << role, "update %s", site_roles[role].config);
	}
	pci_uplink_plan(f, p);
	plan_bird(f, p);
	if (is_outdated && f->roles[role].is_started)
		site_plan_add(p, STEP_START, 1u << role, "start %s.service again", site_roles[role].program);
}

// The program first runs without a certificate and without prefixes, only to connect the machine to the fabric.
static void plan_join_through_uplink(const struct site_request *r, const struct site_facts *f, struct site_plan *p)
{
	const unsigned roles = p->site.roles;
	const struct site_role_info *info = &site_roles[fabric_role(roles)];
	if (f->roles[fabric_role(roles)].has_config)
		site_plan_add(p, STEP_STOP, roles, "stop the %s of the earlier attempt", info->name);
	site_plan_add(p, STEP_CONFIG, roles, "write %s", info->config);
	pci_uplink_plan(f, p);
	if (!fabric_defers_bgp(&r->fabric))
		plan_bird(f, p);
	site_plan_add(p, STEP_START, roles, "enable and start %s.service, since only the uplink leads to the managers",
	              info->program);
	site_plan_add(p, STEP_WAIT, roles, "wait until the uplink works");
	site_plan_add(p, STEP_ENROL, roles, "create keys, and use the token to get certificates for: %s", info->name);
	site_plan_add(p, STEP_STOP, roles, "stop %s.service", info->program);
	site_plan_add(p, STEP_CONFIG, roles, "complete %s", info->config);
	if (fabric_defers_bgp(&r->fabric))
		plan_bird(f, p);
	site_plan_add(p, STEP_START, roles, "start %s.service again", info->program);
	site_plan_add(p, STEP_WAIT, roles, "wait until the %s serves", info->name);
}

// The gateway comes last, so the site forwards even if it fails. A gateway that a token has granted is listed already.
static void plan_gateway(const struct site_request *r, const struct site_facts *f, struct site_plan *p)
{
	const bool is_own = r->verb == SITE_JOIN && ((p->site.pending | site_certified_roles(f)) & GATEWAY) == 0;
	if (is_own || (r->verb == SITE_INIT && !f->site.is_gateway_listed))
		site_plan_add(p, STEP_LIST_GATEWAY, GATEWAY, "tell the managers that the console is at %s",
		              SITE_GATEWAY_URL_TEXT(&p->site));
	if (is_own)
		site_plan_add(p, STEP_CERTIFICATE, GATEWAY, "create a key and a certificate in %s",
		              site_roles[JOIN_GATEWAY].tls_dir);
	if (f->is_pod && r->verb == SITE_JOIN && !f->roles[JOIN_GATEWAY].has_config) // the file starts it, so it comes last
		site_plan_add(p, STEP_CONFIG, GATEWAY, "write %s", site_roles[JOIN_GATEWAY].config);
	plan_services(f, GATEWAY, p);
}

static void plan_setup_steps(const struct site_request *r, const struct site_facts *f, unsigned roles,
                             struct site_plan *p)
{
	const bool discards_manager = f->cluster.is_removed && (p->site.pending & MANAGER) != 0;
	const bool renews_root = f->is_operator_expired && r->verb == SITE_INIT;
	if (f->site.stage != SITE_MEMBER || (roles & ~site_certified_roles(f)) != 0 ||
	    p->site.bird_roles != f->site.bird_roles)
		site_plan_add(p, STEP_CLAIM, 0, "record this machine's roles in " SITE_DIR "/" SITE_RECORD);
	if (r->joins_through_uplink) {
		plan_join_through_uplink(r, f, p);
		return;
	}
	if (discards_manager && f->is_pod)
		site_plan_add(p, STEP_DISCARD, MANAGER, "delete the data of the removed manager");
	else if (discards_manager)
		site_plan_add(p, STEP_DISCARD, MANAGER, "move the data of the removed manager into " SITE_BACKUPS_DIR);
	if (r->verb == SITE_INIT)
		plan_founder_files(r, f, roles, p);
	else
		plan_joiner_files(f, roles, p);
	if ((roles & MANAGER) != 0 && !f->has_rotation)
		site_plan_add(p, STEP_ROTATION, MANAGER, "have the audit file rotated, in " SITE_ROTATION_FILE);
	if ((roles & MANAGER) != 0 && (!f->has_context || !f->has_operator || renews_root))
		site_plan_add(p, STEP_CONTEXT, MANAGER,
		              "make root an operator, in " SITE_OPERATOR_DIR " and " SITE_DIR "/context.json");
	plan_services(f, roles & MANAGER, p);
	if (r->restore != nullptr && f->site.stage != SITE_MEMBER)
		site_plan_add(p, STEP_RESTORE, 0, "restore %.120s, which has %u VIP%s", r->restore, r->backup.n_vips,
		              r->backup.n_vips == 1 ? "" : "s");
	else if (r->verb == SITE_INIT && f->site.stage != SITE_MEMBER)
		site_plan_add(p, STEP_SETTINGS, 0, "%s",
		              r->announces_by_bgp ? "turn all protections and locators on, and announce VIPs by BGP"
		                                  : "turn all protections on, and announce VIPs by ARP and ND");
	second_family_plan(f, p);
	if (r->pool != nullptr && strcmp(r->pool, f->site.pool) != 0)
		site_plan_add(p, STEP_POOL, 0, "set the pool \"default\" to %s", r->pool);
	plan_fabric(f, p);
	plan_services(f, roles & NODES, p);
	if (r->verb == SITE_INIT && p->site.n_prefixes > 0 && !p->site.are_prefixes_added)
		site_plan_add(p, STEP_PREFIXES, 1u << JOIN_AGENT, "give this host its prefixes");
	if ((roles & GATEWAY) != 0)
		plan_gateway(r, f, p);
}

// The managers grant the prefixes when the agent joins, so only an operator can add others later.
static int choose_prefixes(const struct fabric *wanted, const struct site_facts *f, struct site *s, struct error *err)
{
	if (wanted->n_prefixes == 0)
		return 0;
	bool differs = wanted->n_prefixes != s->n_prefixes;
	for (uint32_t i = 0; i < wanted->n_prefixes; i++)
		differs |= ip_prefix_compare(&wanted->prefixes[i], &s->prefixes[i]) != 0;
	if (differs && join_roles_have(site_certified_roles(f), JOIN_AGENT))
		return error_set(err, ERR_CONFLICT,
		                 "--prefixes: this host has joined with others. To add one, run `anantactl host prefix add %s "
		                 "PREFIX` on a manager; to replace them, run `anantactl reset` first",
		                 s->name);
	s->n_prefixes = wanted->n_prefixes;
	memcpy(s->prefixes, wanted->prefixes, sizeof s->prefixes);
	return 0;
}

int site_plan_identify(const struct site_request *r, const struct site_facts *f, struct site *s, struct error *err)
{
	*s = f->site;
	s->gateway_port = choice_gateway_port(r, f);
	TRY(check_system(f, err));
	TRY(check_record(r, f, err));
	const bool is_dedicated = r->fabric.n_uplinks > 0 || site_is_dedicated(s);
	if (r->verb == SITE_JOIN && !is_dedicated && ip_addr_is_unspecified(&f->source))
		return error_set(err, ERR_UNAVAILABLE, "this machine has no route to the manager %s",
		                 IP_ADDR_TEXT(&r->manager));
	const bool is_new = site_certified_roles(f) == 0;
	if (is_new)
		*s = (struct site){ .stage = SITE_BEGUN, .is_founder = r->verb == SITE_INIT, .gateway_port = s->gateway_port };
	else
		TRY(second_family_choose(r, f, s, err));
	TRY(is_new ? choice_make(r, f, s, err) : choice_confirm(r, f, s, err));
	TRY(choose_prefixes(&r->fabric, f, s, err));
	return fabric_check(&r->fabric, s, err);
}

static bool wants_gateway(const struct site_request *r, const struct role_facts *gateway)
{
	return (r->gateway_port != 0 || (gateway->is_installed && gateway->taken_port == 0));
}

// A new site does without the gateway rather than fail, unless the operator has asked for one.
static unsigned choose_roles(const struct site_request *r, const struct site_facts *f, struct site_plan *p)
{
	const struct role_facts *gateway = &f->roles[JOIN_GATEWAY];
	if (r->roles != 0 || f->site.stage != SITE_ABSENT)
		return r->roles != 0 ? r->roles : f->site.roles;
	if (r->verb != SITE_INIT)
		return JOIN_USUAL_ROLES;
	if (wants_gateway(r, gateway))
		return JOIN_ALL_ROLES;
	if (!gateway->is_installed)
		site_plan_warn(
			p, "the site gets no console and no HTTP API, because ananta-gateway is not installed. Install that "
			   "package, and run `anantactl init --roles gateway`");
	else
		site_plan_warn(
			p,
			"the site gets no console and no HTTP API, because another program uses port %u. Add them with `anantactl "
			"init --roles gateway --port PORT`",
			gateway->taken_port);
	return JOIN_USUAL_ROLES;
}

// A full server also gets a console, so that the site keeps one when it loses a server. That needs no token's consent,
// since a manager's machine has the issuer.
static bool makes_own_gateway(const struct site_request *r, const struct site_facts *f, unsigned roles,
                              struct site_plan *p)
{
	const struct role_facts *gateway = &f->roles[JOIN_GATEWAY];
	if (r->verb != SITE_JOIN || (roles & (MANAGER | GATEWAY)) != MANAGER)
		return false;
	if ((f->site.roles & ~f->site.pending & GATEWAY) != 0)
		return true; // an interrupted run has chosen it
	if (!r->takes_token_roles || roles != JOIN_USUAL_ROLES || (site_certified_roles(f) & MANAGER) != 0)
		return false;
	if (wants_gateway(r, gateway))
		return true;
	if (gateway->is_installed)
		site_plan_warn(p, "this server gets no console, because another program uses port %u; --port chooses another",
		               gateway->taken_port);
	return false;
}

static void warn_of_two_servers(const struct site_request *r, struct site_plan *p)
{
	if (r->n_managers != 1)
		return;
	if ((p->site.pending & MANAGER) != 0)
		site_plan_warn(p,
		               "with two servers, VIPs can fail over when either is lost, but changes may be impossible until "
		               "you run `anantactl cluster recover` on the survivor. With a third server, changes go on by "
		               "themselves");
	else if (join_roles_have(p->site.pending, JOIN_MUX) && (p->site.roles & MANAGER) == 0)
		site_plan_warn(p, "the site has only one manager. If its server is lost, VIPs can fail over, but nothing can "
		                  "be changed until you restore a backup");
}

static int check_port(const struct site_request *r, const struct site_facts *f, unsigned roles, struct error *err)
{
	if (r->gateway_port == 0)
		return 0;
	if ((roles & GATEWAY) == 0)
		return error_set(err, ERR_INVALID, "--port: only a gateway takes it; add gateway to --roles");
	if ((site_certified_roles(f) & GATEWAY) == 0 || r->gateway_port == f->site.gateway_port)
		return 0;
	return error_set(err, ERR_CONFLICT,
	                 "the gateway was set up with port %u; to change that, edit %s and run `anantactl gateway set`",
	                 f->site.gateway_port, site_roles[JOIN_GATEWAY].config);
}

static int plan_setup(const struct site_request *r, const struct site_facts *f, struct site_plan *p, struct error *err)
{
	const unsigned certified = site_certified_roles(f);
	const unsigned granted = certified | choose_roles(r, f, p);
	const unsigned roles = makes_own_gateway(r, f, granted, p) ? granted | GATEWAY : granted;
	TRY(site_plan_identify(r, f, &p->site, err));
	if (r->verb == SITE_INIT && (roles & MANAGER) == 0)
		return error_set(err, ERR_INVALID, "--roles: the first machine must be a manager");
	if (r->verb == SITE_INIT && certified != 0 && !f->has_issuer && !f->has_authority)
		return error_set(err, ERR_NOT_FOUND,
		                 SITE_AUTHORITY_DIR " and " SITE_ISSUER_DIR " are gone; restore one of them");
	p->site.roles = roles | f->site.roles;
	p->site.bird_roles = f->site.bird_roles;
	if (r->fabric.as != 0)
		p->site.bird_roles |= 1u << fabric_role(p->site.roles);
	if (r->verb == SITE_JOIN && granted != certified) {
		p->site.is_founder = false;
		p->site.pending = granted & ~certified;
		text_copy(p->site.token, sizeof p->site.token, r->token_id != nullptr ? r->token_id : "");
	}
	TRY(check_port(r, f, roles, err));
	TRY(check_machine(f, roles, err));
	TRY(check_pool(r, &f->network, p, err));
	TRY(check_network(f, roles, p, err));
	TRY(fabric_precheck(r, f, p, err));
	if (r->verb == SITE_INIT)
		TRY(site_plan_authority_renewal(f, p, err));
	warn_of_other_origin(f, p);
	warn_of_two_servers(r, p);
	if (strchr(r->fabric.password, ' ') != nullptr)
		site_plan_warn(p, "the BGP password has a space, which BIRD takes, but FRR does not");
	plan_setup_steps(r, f, roles, p);
	return 0;
}

// ---- reset ----

// With a dedicated NIC, the way to the managers may end with the program. So such a node leaves before it stops.
static void plan_node_exits(const struct site_facts *f, bool notifies_cluster, struct site_plan *p)
{
	const bool leaves_first = site_is_dedicated(&f->site);
	if (notifies_cluster && leaves_first && f->roles[JOIN_MUX].is_started)
		site_plan_add(p, STEP_DRAIN, 1u << JOIN_MUX, "drain this mux, and let the routers move its traffic");
	if (notifies_cluster && join_roles_have(f->site.roles, JOIN_AGENT) && f->roles[JOIN_AGENT].is_started)
		site_plan_add(p, STEP_DRAIN, 1u << JOIN_AGENT, "drain this host, and wait for its connections to end");
	SITE_EACH_ROLE (role, f->site.roles & NODES) {
		const bool leaves = notifies_cluster && f->roles[role].has_certificate;
		if (leaves && leaves_first)
			site_plan_add(p, STEP_LEAVE, 1u << role, "remove the %s from the site", site_roles[role].name);
		if (f->roles[role].is_installed && f->roles[role].has_config) {
			site_plan_add(p, STEP_STOP, 1u << role, "stop and disable %s.service", site_roles[role].program);
			site_plan_add(p, STEP_CLEAN_UP, 1u << role, "remove the %s's filters and interfaces",
			              site_roles[role].name);
		}
		if (join_roles_have(f->site.bird_roles, role))
			site_plan_add(p, STEP_GIVE_BACK_BIRD, 1u << role, "give bird.service its own configuration back");
		if (site_is_pci(f->site.uplinks[0]))
			site_plan_add(p, STEP_GIVE_BACK_NICS, 1u << role, "give the NICs and the hugepages back to the kernel");
		if (leaves && !leaves_first)
			site_plan_add(p, STEP_LEAVE, 1u << role, "remove the %s from the site", site_roles[role].name);
	}
}

// A gateway's own key may change nothing, so only an operator can take it off the managers' list.
static void plan_gateway_exit(const struct site_facts *f, bool notifies_cluster, struct site_plan *p)
{
	const struct role_facts *gateway = &f->roles[JOIN_GATEWAY];
	if (gateway->is_installed && gateway->has_config)
		site_plan_add(p, STEP_STOP, GATEWAY, "stop and disable ananta-gateway.service");
	if (notifies_cluster && f->has_operator)
		site_plan_add(p, STEP_LEAVE, GATEWAY, "remove the gateway from the site");
	else if (notifies_cluster && gateway->has_certificate)
		site_plan_warn(p, "the site still lists this gateway; run `anantactl gateway remove %s` on a manager",
		               f->site.name);
}

static int plan_exit(const struct site_facts *f, struct site_plan *p, struct error *err)
{
	static const struct cluster_facts out_of_reach;
	const bool is_clone = may_be_clone(f);
	// The name of a machine that was replaced may belong to its successor now.
	const struct cluster_facts *c = is_clone || f->cluster.is_refused ? &out_of_reach : &f->cluster;
	const bool has_manager = (f->site.roles & MANAGER) != 0 && f->roles[JOIN_MANAGER].has_config;
	const bool lives_on = c->has_leader && c->n_others > 0;
	if (lives_on && c->is_member && 2 * c->n_others_up <= c->n_others)
		return error_set(err, ERR_CONFLICT,
		                 "only %u of the %u other managers answer, so the site would lose its majority; start the "
		                 "missing ones, or remove them with `anantactl cluster remove ID`",
		                 c->n_others_up, c->n_others);
	if (lives_on && f->fabric.n_dips > 0)
		return error_set(err, ERR_CONFLICT,
		                 "this host still has VMs, which would lose their network; move them, or run `anantactl vm "
		                 "stop` for each, which keeps its address");
	if (c->has_leader && !lives_on)
		site_plan_warn(p, "this is the last manager: the site ends, with all its VIPs. Reset any other machines first");
	if (c->has_leader && !lives_on && f->has_operator)
		site_plan_add(p, STEP_BACKUP, 0, "back up the site into " SITE_BACKUPS_DIR);
	if (is_clone)
		site_plan_warn(p,
		               "this machine may be a clone of %s, so the site is left as it is. If it is the original, run "
		               "`anantactl server replace` or `server remove` on another server afterwards",
		               f->site.name);
	else if (f->cluster.is_refused)
		site_plan_warn(p,
		               "the managers refuse this machine, as they do after its removal, so the site is left as it is");
	else if (!c->has_leader && (f->site.stage != SITE_BEGUN || !f->site.is_founder))
		site_plan_warn(p, "the managers cannot be asked. If the site lives on, run `anantactl server remove %s` there",
		               f->site.name);
	plan_node_exits(f, lives_on, p);
	if ((f->site.roles & GATEWAY) != 0)
		plan_gateway_exit(f, lives_on, p);
	if (lives_on && c->is_member)
		site_plan_add(p, STEP_LEAVE, MANAGER, "remove the manager from the site");
	if (lives_on && c->is_member && c->n_others == 2)
		site_plan_warn(p, "two managers remain. If either is lost, VIPs can fail over, but changes are impossible "
		                  "until you run `anantactl cluster recover` on the other");
	if (has_manager && f->roles[JOIN_MANAGER].is_installed)
		site_plan_add(p, STEP_STOP, MANAGER, "stop and disable ananta-manager.service");
	if (has_manager && !lives_on)
		site_plan_add(p, STEP_KEEP_DATA, 0, "copy the manager's data and " SITE_DIR " into " SITE_BACKUPS_DIR);
	else if (f->has_authority)
		site_plan_add(p, STEP_KEEP_AUTHORITY, 0, "copy the certificate authority into " SITE_BACKUPS_DIR);
	return 0;
}

static int plan_reset(const struct site_facts *f, struct site_plan *p, struct error *err)
{
	const char *foreign = find_foreign_path(f, 0);
	TRY(check_system(f, err));
	if (foreign != nullptr)
		return error_set(err, ERR_CONFLICT, "%s was not made by `init` or `join`, and `reset` undoes only those",
		                 foreign);
	if (f->site.stage == SITE_ABSENT)
		return 0;
	// In a pod, `ananta-kubernetes site` removes the former server from the cluster, and joins again.
	SITE_EACH_ROLE (role, f->is_pod ? f->site.roles : 0)
		site_plan_add(p, STEP_STOP, 1u << role, "stop the %s", site_roles[role].name);
	if (!f->is_pod && f->site.stage != SITE_LEFT)
		TRY(plan_exit(f, p, err));
	site_plan_add(p, STEP_REMOVE, f->site.roles, "delete this machine's configuration, keys and state");
	return 0;
}

#define RECOVERY_GUIDE "docs/guides/recovery.md"
#define UPGRADE_GUIDE "docs/guides/upgrading.md"

static int check_member(const struct site_facts *f, const char *guide, struct error *err)
{
	TRY(check_system(f, err));
	TRY(check_not_clone(f, err));
	if (f->site.stage == SITE_MEMBER)
		return 0;
	return error_set(err, ERR_CONFLICT,
	                 "`init` or `join` has not set this machine up; for an installation by hand, see %s", guide);
}

int site_plan_check_rejoin(const struct site_facts *f, const char **ret_reason, struct error *err)
{
	TRY(check_member(f, RECOVERY_GUIDE, err));
	return site_plan_rejoin(f, ret_reason, err);
}

int site_plan_renewal(const struct site_facts *f, struct site_plan *p, struct error *err)
{
	*p = (struct site_plan){ .site = f->site };
	TRY(check_member(f, RECOVERY_GUIDE, err));
	return site_plan_certificates(f, p, err);
}

static int plan_maintenance(const struct site_request *r, const struct site_facts *f, struct site_plan *p,
                            struct error *err)
{
	TRY(check_member(f, r->verb == SITE_RECOVER ? RECOVERY_GUIDE : UPGRADE_GUIDE, err));
	warn_of_other_origin(f, p);
	return r->verb == SITE_RECOVER ? site_plan_recovery(f, p, err) : site_plan_upgrade(f, p, err);
}

int site_plan_make(const struct site_request *r, const struct site_facts *f, struct site_plan *p, struct error *err)
{
	*p = (struct site_plan){ .site = f->site };
	if (site_verb_sets_up(r->verb))
		return plan_setup(r, f, p, err);
	return r->verb == SITE_RESET ? plan_reset(f, p, err) : plan_maintenance(r, f, p, err);
}
