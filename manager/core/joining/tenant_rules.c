#include "manager/core/joining/tenant_rules.h"

#include "common/base/reason.h"
#include "common/base/scope.h"
#include "common/model/objects/machine.h"
#include "common/model/objects/site_size.h"
#include "common/model/replay/old_schemas.h"
#include "common/model/value_text.h"
#include "manager/core/joining/dormant.h"
#include "manager/core/joining/token_rules.h"

enum { RIVALS = 3 }; // one by the name, and one by each address
enum { FOLDED_AT_ONCE = 16, HOUR_MS = 3600000 };

int tenant_rules_check_certificate(const struct store *s, const char *tenant, struct error *err)
{
	const struct identity who = token_tenant_identity(tenant);
	const struct standing *standing = store_lookup_standing(s, &who);
	if (standing != nullptr && standing->state != STANDING_ADMITTED)
		return error_set(err, ERR_DENIED,
		                 "tenant/%s is revoked; `anantactl pki admit` or `kubernetes add` allows it again", tenant);
	if (store_lookup_grant(s, &who) == nullptr)
		return error_set(err, ERR_DENIED,
		                 "tenant/%s has no grant; `anantactl grant set` or `kubernetes add` gives it one", tenant);
	return 0;
}

bool tenant_rules_owns_host(const struct store *s, const char *tenant, const struct node_info *host)
{
	return host->is_shared && join_name_is_of(tenant, host->name) && strcmp(store_owner(s, &host->addr), tenant) == 0 &&
	       (ip_addr_is_unspecified(&host->addr6) || strcmp(store_owner(s, &host->addr6), tenant) == 0);
}

const struct node_info *tenant_rules_lookup_host(const struct store *s, const char *name)
{
	const struct node_info *host = store_lookup_host(s, name);
	return host != nullptr && tenant_rules_owns_host(s, store_owner(s, &host->addr), host) ? host : nullptr;
}

bool tenant_rules_is_tenants_agent(const struct store *s, const char *name)
{
	const struct object_key key = object_key_of_name(OBJECT_JOIN, name);
	const struct join *j = store_lookup(s, &key);
	return (j != nullptr && j->tenant[0] != '\0') ||
	       tenant_rules_lookup_host(s, name) != nullptr; // backups have no joins
}

bool tenant_rules_hides_address(const struct node_info *host, const char *agent)
{
	const size_t n_prefix = strcspn(host->name, ".") + 1;
	return host->unproven_family != 0 && strncmp(host->name, agent, n_prefix) != 0;
}

// Returns the identity that stands for all former hosts of a tenant, such as "agent/prod." for the host "prod.node1".
static struct identity identity_of_former_hosts(const char *host)
{
	struct identity all = { .role = IDENTITY_AGENT };
	text_format(all.name, sizeof all.name, "%.*s", (int)strcspn(host, ".") + 1, host);
	return all;
}

const struct standing *tenant_rules_lookup_revocation(const struct store *s, const struct identity *who)
{
	const struct standing *own = store_lookup_standing(s, who);
	if (own != nullptr || who->role != IDENTITY_AGENT || replays_before(s, SCHEMA_CLUSTERS) ||
	    store_lookup_host(s, who->name) != nullptr)
		return own;
	const struct identity all = identity_of_former_hosts(who->name);
	return store_lookup_standing(s, &all);
}

// ---- the name and the addresses. Refusals name nothing of other tenants ----

static int check_name(const struct store *s, const struct join *j, struct error *err)
{
	const char *name = j->machine.name;
	const struct identity agent = join_identity(j, JOIN_AGENT);
	const struct standing *standing = store_lookup_standing(s, &agent);
	if (!text_is_name(name) || !join_name_is_of(j->tenant, name))
		return error_set(err, ERR_INVALID, "name: must begin with \"%s.\", and consist of A-Z a-z 0-9 . _ -",
		                 j->tenant);
	if (standing != nullptr && standing->state == STANDING_REVOKED)
		return error_set(err, ERR_DENIED, "name: agent/%s is revoked; `anantactl pki admit` allows it again", name);
	if (store_lookup_grant(s, &agent) != nullptr)
		return error_set(
			err, ERR_DENIED,
			"name: agent/%s has a grant, which a tenant's token cannot take over; `anantactl grant delete` removes it",
			name);
	const struct object_key key = object_key_of_name(OBJECT_JOIN, name);
	const struct join *old = store_lookup(s, &key);
	if (store_lookup_mux(s, name) != nullptr || (old != nullptr && strcmp(old->tenant, j->tenant) != 0))
		return error_set(err, ERR_CONFLICT, "name: \"%s\" belongs to a machine that an operator has added", name);
	return 0;
}

static bool has_prefixes_for(const struct grant *g, const struct ip_addr *addr)
{
	for (uint32_t i = 0; g != nullptr && i < g->n_dips; i++)
		if (ip_addr_is_same_family(&g->dips[i].addr, addr))
			return true;
	return false;
}

static bool is_listed_by_others(const struct join_facts *f, const char *tenant, const struct ip_addr *addr)
{
	uint32_t i = 0;
	for (const struct ip_addr *at; (at = addr_index_at(f->holders, addr_index_key_of_addr(addr), i++)) != nullptr;) {
		const struct vip_config *vip = store_lookup_vip(f->store, at);
		if (strcmp(vip->tenant, tenant) != 0 && vip_config_has_dip(vip, addr))
			return true;
	}
	return false;
}

// Returns the reason why the address belongs to somebody else, or NULL. Tenants that are granted the same prefix share
// it.
static const char *find_claim(const struct join_facts *f, const char *tenant, const struct ip_addr *addr,
                              bool is_granted)
{
	const struct store *s = f->store;
	if (store_lookup_machine(s, addr) != nullptr)
		return nullptr; // check_rival decides
	if (store_lookup_address(s, addr) != nullptr)
		return "is a VM's, and a VM needs no agent";
	if (object_index_lookup(f->muxes, addr) != nullptr)
		return "is a mux's";
	for (uint32_t i = 0; i < s->pools.n; i++)
		if (pool_has_addr(store_at(&s->pools, i), addr))
			return "is in a pool of VIPs";
	for (uint32_t i = 0; i < s->grants.n; i++) {
		const struct grant *g = store_at(&s->grants, i);
		if ((grant_has_dip(g, addr) || grant_has_vip(g, addr)) && (!is_granted || g->who.role == IDENTITY_AGENT))
			return "is in the prefixes of another grant";
	}
	return is_listed_by_others(f, tenant, addr) ? "is listed in another tenant's VIP" : nullptr;
}

// Returns 4 or 6 if neither the request's source nor the tenant's grant vouches for the address of that family, and
// otherwise 0.
static uint8_t find_unproven_family(const struct store *s, const struct join *j)
{
	const struct identity who = token_tenant_identity(j->tenant);
	const struct ip_addr *other = j->is_at_address6 ? &j->machine.addr : &j->machine.addr6;
	if (replays_before(s, SCHEMA_STAYS) || ip_addr_is_unspecified(other) ||
	    grant_has_dip(store_lookup_grant(s, &who), other))
		return 0;
	return ip_addr_is_v4(other) ? 4 : 6;
}

static int check_addr(const struct join_facts *f, const struct join *j, const struct ip_addr *addr, struct error *err)
{
	char text[IP_ADDR_TEXT_BYTES];
	const struct identity who = token_tenant_identity(j->tenant);
	const struct grant *g = store_lookup_grant(f->store, &who);
	const bool is_granted = grant_has_dip(g, addr);
	ip_addr_format(addr, text);
	if (!is_granted && (has_prefixes_for(g, addr) || !j->is_at_address))
		return error_set(
			err, ERR_DENIED,
			"address: %s is not in the tenant's prefixes%s; `anantactl grant set tenant/%s --prefixes` allows it", text,
			has_prefixes_for(g, addr) ? "" : ", and the request came from another address", j->tenant);
	const char *claim = find_claim(f, j->tenant, addr, is_granted);
	return claim != nullptr ? error_set(err, ERR_CONFLICT, "address: %s %s", text, claim) : 0;
}

// ---- hosts in the way ----

static bool has_vms(const struct join_facts *f, const char *host)
{
	uint32_t i = 0;
	for (const struct ip_addr *at; (at = addr_index_at(f->attached, addr_index_key_of_name(host), i++)) != nullptr;) {
		const struct dip_info *dip = store_lookup_address(f->store, at);
		if (dip_info_involves(dip, host) && !dip_info_is_machine(dip))
			return true;
	}
	return false;
}

// Checks that the joining machine may replace this host. `what` is the name or address that both have, for the message.
static int check_rival(const struct join_facts *f, const struct join *j, const struct node_info *host, const char *what,
                       struct error *err)
{
	const struct object_key key = object_key_of_name(OBJECT_JOIN, host->name);
	const struct object_key gone = object_key_of_name(OBJECT_HOST_GONE, host->name);
	const struct join *old = store_lookup(f->store, &key);
	const bool is_of_other_token =
		old != nullptr && strcmp(old->tenant, j->tenant) != 0; // a restored backup has no joins
	if (is_of_other_token || !tenant_rules_owns_host(f->store, j->tenant, host))
		return error_set(err, ERR_CONFLICT,
		                 "%s belongs to a host that tenant \"%s\" has not added, or no longer owns; if that machine is "
		                 "gone, an operator runs `anantactl host remove`",
		                 what, j->tenant);
	if (host->is_revoked || has_vms(f, host->name) ||
	    (host->drain != HOST_IN_SERVICE && strcmp(host->name, j->machine.name) != 0))
		return error_set(err, ERR_CONFLICT,
		                 "%s belongs to host \"%s\", which is revoked, is drained or has VMs; an operator runs "
		                 "`anantactl host remove %s`",
		                 what, host->name, host->name);
	if (store_lookup_mark(f->store, &gone) == nullptr)
		return error_because(err, REASON_HOST_ALIVE,
		                     "%s belongs to host \"%s\", whose agent still answers; "
		                     "try again a few seconds after it has stopped",
		                     what, host->name);
	if (f->store->standings.n + RIVALS > site_size_limit(SITE_REVOCATIONS, f->store->schema))
		return error_set(err, ERR_LIMIT,
		                 "%s belongs to host \"%s\", and there is no room to shut out its certificates; `anantactl pki "
		                 "forget` makes some",
		                 what, host->name);
	return 0;
}

// Removes the hosts that have the joining machine's addresses. A host of the same name is overwritten instead.
static int remove_rivals(const struct join_facts *f, const struct join *j, struct change_list *changes,
                         struct error *err)
{
	const struct node_info *namesake = store_lookup_host(f->store, j->machine.name);
	const struct node_info *removed = nullptr;
	if (namesake != nullptr)
		TRY(check_rival(f, j, namesake, "the name", err));
	for (int i = 0; i < 2; i++) {
		const struct ip_addr *addr = i == 0 ? &j->machine.addr : &j->machine.addr6;
		const struct node_info *host = ip_addr_is_unspecified(addr) ? nullptr : object_index_lookup(f->hosts, addr);
		if (host == nullptr || host == namesake || host == removed)
			continue;
		const bool is_proven = find_unproven_family(f->store, j) != (ip_addr_is_v4(addr) ? 4 : 6);
		if (is_proven && node_info_only_claims(host, addr) && !join_name_is_of(j->tenant, host->name))
			continue; // it gives the address up when the new host is put
		removed = host;
		TRY(check_rival(f, j, host, IP_ADDR_TEXT(addr), err));
		TRY(change_list_append(changes,
		                       &(struct change){ .key = object_key_of(OBJECT_HOST, host), .is_delete = true }));
	}
	return 0;
}

// ---- former hosts ----

static bool is_listed(const struct join_facts *f, const struct ip_addr *addr)
{
	uint32_t i = 0;
	for (const struct ip_addr *at; (at = addr_index_at(f->holders, addr_index_key_of_addr(addr), i++)) != nullptr;)
		if (vip_config_has_dip(store_lookup_vip(f->store, at), addr))
			return true;
	return false;
}

bool tenant_rules_is_unused(const struct join_facts *f, const char *name)
{
	const struct node_info *host = tenant_rules_lookup_host(f->store, name);
	return host != nullptr && !host->is_revoked && !is_listed(f, &host->addr) && !is_listed(f, &host->addr6) &&
	       !has_vms(f, name);
}

static bool may_remove(const struct join_facts *f, const struct join *j, const char *name)
{
	struct error refusal = {};
	return tenant_rules_is_unused(f, name) && check_rival(f, j, store_lookup_host(f->store, name), "", &refusal) == 0;
}

static int remove_oldest_dormant(const struct join_facts *f, const struct join *j, struct change_list *changes)
{
	const struct store_mark *oldest = nullptr;
	uint32_t n = 0;
	for (uint32_t i = 0; i < f->store->gone_hosts.n; i++) {
		const struct store_mark *m = store_mark_at(&f->store->gone_hosts, i);
		if (m->info.since_ms + HOUR_MS > f->now_ms || !mark_is_dormant(&m->info) ||
		    !join_name_is_of(j->tenant, m->key.name))
			continue;
		n++;
		if ((oldest == nullptr || m->info.since_ms < oldest->info.since_ms) && may_remove(f, j, m->key.name))
			oldest = m;
	}
	if (n <= TENANT_RULES_DORMANT_KEPT || oldest == nullptr)
		return 0;
	return change_list_append(
		changes, &(struct change){ .key = object_key_of_name(OBJECT_HOST, oldest->key.name), .is_delete = true });
}

static int fold_revocations(const struct store *s, const struct join *j, struct change_list *changes)
{
	const uint32_t n_before = changes->n;
	for (uint32_t i = 0; i < s->standings.n && changes->n - n_before < FOLDED_AT_ONCE; i++) {
		const struct standing *old = store_at(&s->standings, i);
		if (old->state != REVOCATION_REMOVED || old->who.role != IDENTITY_AGENT ||
		    !join_name_is_of(j->tenant, old->who.name) || strcmp(old->who.name, j->machine.name) == 0 ||
		    store_lookup_host(s, old->who.name) != nullptr)
			continue;
		if (change_list_append(changes,
		                       &(struct change){ .key = object_key_of(OBJECT_STANDING, old), .is_delete = true }) != 0)
			return ERR_NO_MEMORY;
	}
	const struct identity all = identity_of_former_hosts(j->machine.name);
	struct change put = { .key = object_key_of_identity(OBJECT_STANDING, &all),
		                  .standing = { .id = identity_id(&all), .who = all, .state = REVOCATION_REMOVED } };
	return changes->n > n_before ? change_list_append(changes, &put) : 0;
}

// ---- changes. They keep an operator's settings for the host and its DIPs ----

static int append_host(const struct store *s, const struct join *j, struct change_list *changes)
{
	const struct join_machine *m = &j->machine;
	const struct node_info *old = store_lookup_host(s, m->name);
	struct change put = { .key = object_key_of_name(OBJECT_HOST, m->name),
		                  .node = { .is_shared = true, .awaits_agent = true } };
	if (old != nullptr)
		put.node = *old;
	put.node.addr = m->addr;
	put.node.addr6 = m->addr6;
	put.node.unproven_family = find_unproven_family(s, j);
	memcpy(put.node.name, put.key.name, sizeof put.node.name);
	return change_list_append(changes, &put);
}

static int append_policy(const struct store *s, const char *tenant, const struct ip_addr *addr,
                         struct change_list *changes)
{
	struct dip_policy policy = { .dip = *addr };
	if (ip_addr_is_unspecified(addr) || strcmp(store_owner(s, addr), tenant) == 0)
		return 0;
	text_copy(policy.tenant, sizeof policy.tenant, tenant);
	return change_list_append_copy(changes, OBJECT_DIP_POLICY, &policy);
}

int tenant_rules_add_machine(const struct join_facts *f, const struct join *j, struct change_list *changes,
                             struct error *err)
{
	const struct join_machine *m = &j->machine;
	const uint32_t n_before = changes->n;
	TRY(check_name(f->store, j, err));
	TRY(check_addr(f, j, &m->addr, err));
	if (!ip_addr_is_unspecified(&m->addr6))
		TRY(check_addr(f, j, &m->addr6, err));
	TRY(remove_rivals(f, j, changes, err));
	if (changes->n == n_before && store_lookup_host(f->store, m->name) == nullptr) // the machine replaces no host
		TRY(remove_oldest_dormant(f, j, changes));
	if (f->store->standings.n >= TENANT_RULES_MANY_REVOCATIONS)
		TRY(fold_revocations(f->store, j, changes));
	TRY(append_host(f->store, j, changes));
	TRY(append_policy(f->store, j->tenant, &m->addr, changes));
	return append_policy(f->store, j->tenant, &m->addr6, changes);
}
