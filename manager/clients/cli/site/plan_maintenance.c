#include "manager/clients/cli/site/plan_maintenance.h"

#include "common/base/scope.h"
#include "manager/core/joining/join_rules.h"

enum { MANAGER = 1 << JOIN_MANAGER, NODES = 1 << JOIN_MUX | 1 << JOIN_AGENT };

// Checks that this machine's manager may go on alone. If a majority of the managers answers and none leads, the network
// is at fault, and going on alone would only make that worse.
static int check_survivor(const struct site_facts *f, struct error *err)
{
	const struct cluster_facts *c = &f->cluster;
	if ((f->site.roles & MANAGER) == 0)
		return error_set(err, ERR_CONFLICT, "this machine has no manager; run this on a surviving server that has one");
	if (!c->is_up && !c->has_lost_data)
		return error_set(err, ERR_UNAVAILABLE,
		                 "this machine's manager does not answer; `systemctl status ananta-manager` says why");
	if (!c->is_member || c->has_lost_data)
		return error_set(err, ERR_CONFLICT,
		                 "this machine's manager has no copy of the state; choose another server, or restore a backup");
	if (2 * (c->n_others_up + 1) > c->n_others + 1 && c->n_others > 0)
		return error_set(err, ERR_CONFLICT,
		                 "%u of the %u managers answer, so they are not lost; check that TCP %d is open between them",
		                 c->n_others_up + 1, c->n_others + 1, SITE_RAFT_PORT);
	if (c->hidden_leader_id != 0)
		return error_set(err, ERR_CONFLICT, "manager %llu leads, so it is not lost; check that its TCP port %d is open",
		                 (unsigned long long)c->hidden_leader_id, SITE_API_PORT);
	if (c->rival[0] != '\0')
		return error_set(err, ERR_CONFLICT,
		                 "this site has a leader with another history at %s; `anantactl status` says how to choose",
		                 c->rival);
	if (c->ahead_id != 0)
		return error_set(err, ERR_CONFLICT, "manager %llu has newer changes than this one; run this on its machine",
		                 (unsigned long long)c->ahead_id);
	return 0;
}

int site_plan_recovery(const struct site_facts *f, struct site_plan *p, struct error *err)
{
	if (f->cluster.has_leader)
		return 0;
	TRY(check_survivor(f, err));
	site_plan_warn(p, "go on only if the other managers are lost. The site loses any change that this manager has not "
	                  "received. If the others are merely cut off, they stop when they reach it again, and save their "
	                  "changes to a file");
	site_plan_add(p, STEP_GO_ALONE, MANAGER, "restart this machine's manager as the only one; traffic is not affected");
	SITE_EACH_ROLE (role, f->site.roles & NODES)
		if (f->roles[role].is_started && !f->is_pod)
			site_plan_add(p, STEP_WAIT, 1u << role, "wait until the %s serves", site_roles[role].name);
	return 0;
}

int site_plan_authority_renewal(const struct site_facts *f, struct site_plan *p, struct error *err)
{
	if (!f->is_issuer_expired)
		return 0;
	if (f->renewal_refusal.code != 0)
		return error_set(err, ERR_CONFLICT, "the site's issuer is out of date by this machine's clock: %s",
		                 f->renewal_refusal.text);
	site_plan_add(p, STEP_RENEW_AUTHORITY, 0, "renew the issuer and, if it is out of date too, the CA");
	site_plan_warn(p, "go on only if this machine's clock is right. Afterwards, give browsers and curl the renewed "
	                  "ca.crt, and make new contexts with `anantactl context create`");
	return 0;
}

// A manager that does not run may have been removed, and the second half of `rejoin` replaces it as a whole.
int site_plan_certificates(const struct site_facts *f, struct site_plan *p, struct error *err)
{
	unsigned expired = 0;
	if (!f->has_issuer || f->cluster.is_removed)
		return 0;
	TRY(site_plan_authority_renewal(f, p, err));
	SITE_EACH_ROLE (role, f->site.roles)
		expired |= (unsigned)(f->roles[role].is_expired && f->roles[role].is_started) << role;
	SITE_EACH_ROLE (role, expired)
		site_plan_add(p, STEP_CERTIFICATE, 1u << role, "create a key and a certificate in %s",
		              site_roles[role].tls_dir);
	if (f->is_operator_expired)
		site_plan_add(p, STEP_CONTEXT, MANAGER, "renew root's certificate in " SITE_OPERATOR_DIR);
	SITE_EACH_ROLE (role, expired)
		site_plan_add(p, STEP_WAIT, 1u << role, "wait until the %s serves", site_roles[role].name);
	return 0;
}

int site_plan_rejoin(const struct site_facts *f, const char **ret_reason, struct error *err)
{
	const struct cluster_facts *c = &f->cluster;
	*ret_reason = nullptr;
	if (!f->has_operator)
		return error_set(err, ERR_CONFLICT,
		                 "this machine has never had a manager; run `anantactl token create --roles manager` on one "
		                 "that has, and the printed `join` here");
	if (!c->has_leader)
		return error_set(err, ERR_UNAVAILABLE, "no leader answers this machine; see `anantactl status`");
	if (c->is_member && c->is_up && f->site.pending == 0)
		*ret_reason = "this server's manager is a member, and answers";
	else if (c->listed_id == 0 && c->n_others >= JOIN_MANAGERS_WANTED && f->site.pending == 0)
		*ret_reason = "the site has enough managers without this server";
	return 0;
}

// The manager comes first, because it may not be older than the nodes.
int site_plan_upgrade(const struct site_facts *f, struct site_plan *p, struct error *err)
{
	unsigned outdated = 0;
	SITE_EACH_ROLE (role, f->site.roles)
		outdated |= (unsigned)f->roles[role].is_outdated << role;
	if (outdated != 0 && !f->cluster.has_leader)
		return error_set(err, ERR_UNAVAILABLE,
		                 "the managers have no leader, so nothing could confirm that the new programs work; see "
		                 "`anantactl status`");
	if (f->origin == ORIGIN_UNKNOWN && outdated != 0)
		site_plan_add(p, STEP_ORIGIN, 0, "note this machine's MAC address, to tell it from its clones");
	SITE_EACH_ROLE (role, f->site.roles) {
		if (join_roles_have(outdated, role))
			site_plan_add(p, STEP_RESTART, 1u << role, "restart %s.service", site_roles[role].program);
		if (f->roles[role].is_started || f->roles[role].is_restarting || join_roles_have(outdated, role))
			site_plan_add(p, STEP_WAIT, 1u << role, "wait until the %s serves", site_roles[role].name);
	}
	return 0;
}
