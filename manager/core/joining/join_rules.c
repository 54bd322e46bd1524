#include "manager/core/joining/join_rules.h"

#include <stdcountof.h>
#include <string.h>

#include "common/base/scope.h"
#include "common/model/objects/machine.h"
#include "common/model/replay/old_schemas.h"
#include "common/model/schema.h"
#include "common/model/value_text.h"
#include "manager/core/joining/join_prefixes.h"
#include "manager/core/joining/tenant_rules.h"
#include "manager/core/joining/token_rules.h"
#include "manager/core/machines/machine_rules.h"

#define MANAGER_ROLE (1u << JOIN_MANAGER)

static const enum object_kind kinds[JOIN_ROLES] = { OBJECT_MANAGER, OBJECT_MUX,
	                                                OBJECT_HOST, [JOIN_GATEWAY] = OBJECT_GATEWAY };

// The roles that bear the machine's name.
static const enum join_role named_roles[] = { JOIN_MUX, JOIN_AGENT, JOIN_GATEWAY };
enum { N_NAMED_ROLES = countof(named_roles) };

static const void *lookup_by_name(const struct store *s, enum object_kind kind, const char *name)
{
	const struct object_key key = object_key_of_name(kind, name);
	return store_lookup(s, &key);
}

static const struct standing *lookup_revocation(const struct store *s, const struct join *j, enum join_role role)
{
	const struct identity who = join_identity(j, role);
	return store_lookup_standing(s, &who);
}

static bool has_endpoint(const struct join_machine *m, const char *endpoint)
{
	struct ip_addr addr;
	uint16_t port;
	return ip_endpoint_parse(endpoint, &addr, &port, nullptr) == 0 && !ip_addr_is_unspecified(&addr) &&
	       (ip_addr_equal(&addr, &m->addr) || ip_addr_equal(&addr, &m->addr6));
}

bool join_rules_is_member(const struct store *s, const struct join_machine *m, const struct identity *who)
{
	if (who->role == IDENTITY_MANAGER) {
		const struct manager_info *manager = lookup_by_name(s, OBJECT_MANAGER, who->name);
		return manager != nullptr && has_endpoint(m, manager->api);
	}
	if (who->role == IDENTITY_GATEWAY && strcmp(who->name, m->name) == 0) {
		const struct join *old = lookup_by_name(s, OBJECT_JOIN, who->name); // only the join has the gateway's addresses
		return old != nullptr && lookup_by_name(s, OBJECT_GATEWAY, who->name) != nullptr &&
		       ip_addr_equal(&old->machine.addr, &m->addr) && ip_addr_equal(&old->machine.addr6, &m->addr6);
	}
	if ((who->role != IDENTITY_MUX && who->role != IDENTITY_AGENT) || strcmp(who->name, m->name) != 0)
		return false;
	const struct node_info *node = lookup_by_name(s, who->role == IDENTITY_MUX ? OBJECT_MUX : OBJECT_HOST, who->name);
	return node != nullptr && ip_addr_equal(&node->addr, &m->addr) && ip_addr_equal(&node->addr6, &m->addr6);
}

bool join_rules_adds_address(const struct store *s, const struct join *j)
{
	const struct join_machine *m = &j->machine;
	uint32_t roles = 0;
	if (s->schema < SCHEMA_EXPLICIT || !ip_addr_is_v4(&m->addr) || ip_addr_is_unspecified(&m->addr6))
		return false;
	for (unsigned role = JOIN_MUX; role <= JOIN_AGENT; role++) {
		const struct node_info *node = lookup_by_name(s, kinds[role], m->name);
		if (node == nullptr)
			continue;
		const bool has_both = ip_addr_equal(&node->addr, &m->addr) && ip_addr_equal(&node->addr6, &m->addr6);
		const bool has_one = ip_addr_is_unspecified(&node->addr6) &&
		                     (ip_addr_equal(&node->addr, &m->addr) || ip_addr_equal(&node->addr, &m->addr6));
		if (j->keys[role][0] != '\0' || (!has_both && !has_one))
			return false;
		roles |= 1u << role;
	}
	return roles != 0 && roles == j->roles;
}

// Returns the roles without which the join fails.
static uint32_t needed_roles(const struct join *j)
{
	return j->insists || j->roles == MANAGER_ROLE ? j->roles : j->roles & ~MANAGER_ROLE;
}

uint32_t join_rules_missing_roles(const struct store *s, const struct join *j)
{
	uint32_t roles = s->managers.n >= JOIN_MANAGERS_WANTED ? needed_roles(j) : j->roles;
	for (uint32_t i = 0; i < s->managers.n; i++)
		if (has_endpoint(&j->machine, store_manager(s, i)->api))
			roles = j->keys[JOIN_MANAGER][0] != '\0' ? j->roles : j->roles & ~MANAGER_ROLE;
	for (const enum join_role *role = named_roles; role < named_roles + N_NAMED_ROLES; role++)
		if (j->keys[*role][0] == '\0' && lookup_by_name(s, kinds[*role], j->machine.name) != nullptr)
			roles &= ~(1u << *role);
	return roles;
}

const struct join *join_rules_find_earlier(const struct store *s, const struct join *j)
{
	const struct join *old = lookup_by_name(s, OBJECT_JOIN, j->machine.name);
	if (old == nullptr || !fields_equal(&join_machine_record, &old->machine, &j->machine) ||
	    (needed_roles(j) & ~old->roles) != 0 || strcmp(old->tenant, j->tenant) != 0)
		return nullptr;
	for (unsigned role = 0; role < JOIN_ROLES; role++) {
		const struct standing *standing = lookup_revocation(s, old, role);
		const bool was_revoked =
			standing != nullptr && (standing->state == STANDING_REVOKED || standing->revoked_ms > old->joined_ms);
		if (join_roles_have(j->roles & old->roles, role) &&
		    (was_revoked || strcmp(old->keys[role], j->keys[role]) != 0))
			return nullptr;
	}
	return old;
}

// ---- a new machine ----

static int check_name(const struct store *s, const struct join *j, struct error *err)
{
	const char *name = j->machine.name;
	if (!text_is_name(name))
		return error_set(err, ERR_INVALID, "name: must be 1 to 63 characters from A-Z a-z 0-9 . _ -");
	for (uint32_t i = 0; i < N_NAMED_ROLES; i++) {
		const enum join_role role = named_roles[i];
		const char *noun = object_type_of(kinds[role])->name;
		const struct standing *standing = lookup_revocation(s, j, role);
		if (standing != nullptr && standing->state == STANDING_REVOKED)
			return error_set(err, ERR_DENIED,
			                 "name: %s is revoked; choose another --name, or allow it with `anantactl pki admit`",
			                 IDENTITY_TEXT(&standing->who));
		if (lookup_by_name(s, kinds[role], name) != nullptr && (!j->is_member || join_roles_have(j->roles, role)))
			return error_set(err, ERR_CONFLICT,
			                 "name: the site has a %s \"%s\" already; choose another --name, or run `anantactl %s "
			                 "%s` on a manager if that machine is gone",
			                 noun, name, role == JOIN_GATEWAY ? "gateway remove" : "server replace", name);
	}
	const struct join *old = lookup_by_name(s, OBJECT_JOIN, name);
	if (old == nullptr || j->is_member)
		return 0;
	const unsigned long long id = old->manager_id;
	return error_set(err, ERR_CONFLICT,
	                 "name: \"%s\" is manager %llu; choose another --name, or run `anantactl cluster remove %llu` if "
	                 "that machine is gone",
	                 name, id, id);
}

static int check_addr(const struct join_facts *f, const struct join *j, const struct ip_addr *addr, struct error *err)
{
	const struct identity agent = join_identity(j, JOIN_AGENT);
	if (ip_addr_is_unspecified(addr))
		return 0;
	for (unsigned role = JOIN_MUX; role <= JOIN_AGENT; role++) {
		const char *noun = object_type_of(kinds[role])->name;
		const struct node_info *node = object_index_lookup(role == JOIN_MUX ? f->muxes : f->hosts, addr);
		if (node != nullptr && strcmp(node->name, j->machine.name) != 0 && !node_info_only_claims(node, addr))
			return error_set(err, ERR_CONFLICT,
			                 "address: %s belongs to %s \"%s\"; run `anantactl server replace %s` on a manager if that "
			                 "machine is gone",
			                 IP_ADDR_TEXT(addr), noun, node->name, node->name);
	}
	return join_roles_have(j->roles, JOIN_AGENT) ? machine_rules_check_listed(f->store, &agent, addr, err) : 0;
}

static int check_managers(const struct store *s, const struct join *j, struct error *err)
{
	const struct join_machine *m = &j->machine;
	const bool is_manager = join_roles_have(j->roles, JOIN_MANAGER);
	if (is_manager && (!has_endpoint(m, m->api) || !has_endpoint(m, m->raft)))
		return error_set(err, ERR_INVALID, "api, raft: must be ports at the machine's own addresses");
	for (uint32_t i = 0; (is_manager || !j->is_member) && i < s->managers.n; i++) {
		const struct manager_info *other = store_manager(s, i);
		const unsigned long long id = other->id;
		if (has_endpoint(m, other->api) || has_endpoint(m, other->raft))
			return error_set(
				err, ERR_CONFLICT,
				"address: manager %llu is at %s; run `anantactl cluster remove %llu` if that machine is gone", id,
				other->api, id);
	}
	return 0;
}

static int check_machine(const struct join_facts *f, const struct join *j, struct error *err)
{
	const struct join_machine *m = &j->machine;
	if (join_roles_have(j->roles, JOIN_GATEWAY) &&
	    (!ip_addr_is_usable(&m->addr) || m->gateway_port == 0 || m->gateway_port > UINT16_MAX))
		return error_set(err, ERR_INVALID, "address: a gateway needs a usable address and a port");
	TRY(check_name(f->store, j, err));
	TRY(check_addr(f, j, &m->addr, err));
	TRY(check_addr(f, j, &m->addr6, err));
	return check_managers(f->store, j, err);
}

// ---- changes ----

int join_append(struct change_list *changes, const struct join *j)
{
	return change_list_append_copy(changes, OBJECT_JOIN, j);
}

// A name that returns must not bring the certificates of its former machine back to life.
static int append_admissions(const struct store *s, const struct join *j, bool is_first, struct change_list *changes)
{
	for (uint32_t i = 0; i < N_NAMED_ROLES; i++) {
		const enum join_role role = named_roles[i];
		const struct standing *old = lookup_revocation(s, j, role);
		const struct identity who = join_identity(j, role);
		const bool replaces = is_first && (lookup_by_name(s, kinds[role], j->machine.name) != nullptr ||
		                                   tenant_rules_lookup_revocation(s, &who) != nullptr);
		if ((old == nullptr && !replaces) || !join_roles_have(j->roles, role))
			continue;
		struct change put = { .key = object_key_of_identity(OBJECT_STANDING, &who) };
		put.standing = old != nullptr ? *old : (struct standing){ .id = put.key.addr, .who = who };
		put.standing.state = STANDING_ADMITTED;
		put.standing.revoked_ms = j->joined_ms;
		memcpy(put.standing.admitted, j->certificates[role], sizeof put.standing.admitted);
		if (change_list_append(changes, &put) != 0)
			return ERR_NO_MEMORY;
	}
	return 0;
}

static int append_role(const struct join *j, enum join_role role, struct change_list *changes)
{
	const struct join_machine *m = &j->machine;
	struct change put = {};
	if (role == JOIN_GATEWAY) {
		char url[JOIN_GATEWAY_TEXT_BYTES];
		struct http_gateway g = {};
		text_copy(g.name, sizeof g.name, m->name);
		text_copy(g.url, sizeof g.url, join_gateway_url(m, url));
		return change_list_append_copy(changes, OBJECT_GATEWAY, &g);
	}
	if (role == JOIN_MANAGER) {
		put.manager = (struct manager_info){ .id = j->manager_id, .stands_by = true };
		text_copy(put.manager.api, sizeof put.manager.api, m->api);
		text_copy(put.manager.raft, sizeof put.manager.raft, m->raft);
	} else {
		put.node = (struct node_info){
			.addr = m->addr, .addr6 = m->addr6, .is_shared = !m->is_dedicated, .awaits_agent = role == JOIN_AGENT
		};
		text_copy(put.node.name, sizeof put.node.name, m->name);
	}
	put.key = object_key_of(kinds[role], change_object(&put));
	return change_list_append(changes, &put);
}

static int append_use(struct token token, struct change_list *changes, struct error *err)
{
	if (token.n_uses >= token.max_uses)
		return error_set(
			err, ERR_DENIED,
			"token %s is used up; `anantactl token create` makes a new one, and --uses one for several machines",
			token.id);
	token.n_uses++;
	return change_list_append_copy(changes, OBJECT_TOKEN, &token);
}

// The token's use takes the place of the join, because there is no machine to record.
static int expand_certificate(const struct store *s, const struct token *token, struct change_list *changes,
                              struct error *err)
{
	TRY(tenant_rules_check_certificate(s, token->tenant, err));
	const int code = append_use(*token, changes, err);
	if (code != 0)
		return code == ERR_NO_MEMORY ? error_set(err, ERR_NO_MEMORY, "out of memory") : code;
	change_fini(&changes->items[0]);
	changes->items[0] = changes->items[--changes->n];
	return 0;
}

static int expand_first(const struct join_facts *f, const struct token *token, struct join *j,
                        struct change_list *changes, struct error *err)
{
	if (f->store->managers.n >= JOIN_MANAGERS_WANTED)
		j->roles = needed_roles(j);
	j->manager_id = join_roles_have(j->roles, JOIN_MANAGER) ? f->last_manager + 1 : 0;
	j->joined_ms = f->now_ms;
	TRY(append_use(*token, changes, err));
	if (j->tenant[0] != '\0') {
		TRY(tenant_rules_add_machine(f, j, changes, err));
		return check_managers(f->store, j, err);
	}
	TRY(check_machine(f, j, err));
	for (unsigned role = 0; role < JOIN_ROLES; role++)
		if (join_roles_have(j->roles, role))
			TRY(append_role(j, role, changes));
	return join_prefixes_grant(f->store, token, j, changes, err);
}

static int check_may_add_address(const struct join_facts *f, const struct token *token, const struct join *j,
                                 struct error *err)
{
	if (tenant_rules_is_tenants_agent(f->store, j->machine.name))
		return error_set(err, ERR_DENIED, "address: a tenant's machine first needs `anantactl host set %s --address`",
		                 j->machine.name);
	if (token->tenant[0] != '\0' || token->replaces[0] != '\0')
		return error_set(err, ERR_DENIED, "token %s cannot add an address; `anantactl token create` makes one that can",
		                 token->id);
	TRY(check_addr(f, j, &j->machine.addr, err));
	return check_addr(f, j, &j->machine.addr6, err);
}

// Gives a member's nodes their second address. The token is the operator's consent, since a node may not choose an
// address by itself. A repetition costs no use.
static int expand_address(const struct join_facts *f, const struct token *token, const struct join *j,
                          struct change_list *changes, struct error *err)
{
	const struct join_machine *m = &j->machine;
	const uint32_t n_before = changes->n;
	for (unsigned role = JOIN_MUX; role <= JOIN_AGENT; role++) {
		const struct node_info *node = lookup_by_name(f->store, kinds[role], m->name);
		if (node == nullptr || !ip_addr_is_unspecified(&node->addr6))
			continue;
		TRY(check_may_add_address(f, token, j, err));
		struct change put = { .key = object_key_of(kinds[role], node), .node = *node };
		put.node.addr = m->addr;
		put.node.addr6 = m->addr6;
		TRY(change_list_append(changes, &put));
	}
	TRY(changes->n > n_before ? append_use(*token, changes, err)
	                          : change_list_append_copy(changes, OBJECT_TOKEN, token));
	const struct join *record = lookup_by_name(f->store, OBJECT_JOIN, m->name);
	if (record == nullptr) { // a restored site has none, so the token takes its place
		change_fini(&changes->items[0]);
		changes->items[0] = changes->items[--changes->n];
		return 0;
	}
	*changes->items[0].join = *record;
	changes->items[0].join->machine.addr = m->addr;
	changes->items[0].join->machine.addr6 = m->addr6;
	return 0;
}

static int check_fabric(const struct store *s, const struct join *j, struct error *err)
{
	if (!j->machine.is_dedicated && j->machine.n_prefixes == 0)
		return 0;
	if (j->tenant[0] != '\0')
		return error_set(err, ERR_DENIED, "a tenant's token admits no machine with --uplink or --prefixes");
	if (j->machine.is_dedicated && j->roles != 1u << JOIN_MUX && j->roles != 1u << JOIN_AGENT)
		return error_set(err, ERR_INVALID, "roles: a machine with a dedicated NIC is either a mux or an agent");
	if (replays_before(s, SCHEMA_NAMES))
		return replay_refuse(err, "joins with --uplink or --prefixes: all managers must support them");
	return 0;
}

static int check_token(const struct join_facts *f, const struct token *t, const struct join *j, struct error *err)
{
	TRY(token_rules_check_valid(f->store, t, f->now_ms, err));
	if ((j->roles & ~t->roles) == 0)
		return 0;
	return error_set(err, ERR_DENIED, "token %s allows %s, but not %s", t->id, JOIN_ROLES_TEXT(t->roles),
	                 JOIN_ROLES_TEXT(j->roles & ~t->roles));
}

int join_rules_expand(const struct join_facts *f, struct change_list *changes, uint32_t *ret_roles, struct error *err)
{
	struct join j = *changes->items[0].join;
	const struct token *token = token_lookup(f->store, j.token);
	if (token == nullptr)
		return error_set(err, ERR_DENIED, "token %s no longer exists", j.token);
	TRY(check_token(f, token, &j, err));
	j.roles = j.roles != 0 ? j.roles : token->roles;
	*ret_roles = j.roles;
	if (j.roles == JOIN_AS_TENANT)
		return expand_certificate(f->store, token, changes, err);
	if (j.is_member && join_rules_adds_address(f->store, &j)) {
		const int code = expand_address(f, token, &j, changes, err);
		return code == ERR_NO_MEMORY ? error_set(err, ERR_NO_MEMORY, "out of memory") : code;
	}
	memcpy(j.tenant, token->tenant, sizeof j.tenant);
	TRY(check_fabric(f->store, &j, err));
	const struct join *earlier = join_rules_find_earlier(f->store, &j);
	if (earlier != nullptr) {
		j.roles &= earlier->roles;
		j.joined_ms = earlier->joined_ms;
	}
	int code = earlier == nullptr ? expand_first(f, token, &j, changes, err) : 0;
	if (code == 0)
		code = append_admissions(f->store, &j, earlier == nullptr, changes);
	if (code != 0)
		return code == ERR_NO_MEMORY ? error_set(err, ERR_NO_MEMORY, "out of memory") : code;
	*changes->items[0].join = earlier != nullptr ? *earlier : j;
	*ret_roles = j.roles;
	return 0;
}

// ---- removals ----

static const struct join *find_of_manager(const struct store *s, const char *id)
{
	const struct manager_info *m = lookup_by_name(s, OBJECT_MANAGER, id);
	for (uint32_t i = 0; m != nullptr && i < s->joins.n; i++) {
		const struct join *j = store_at(&s->joins, i);
		if (j->manager_id == m->id)
			return j;
	}
	return nullptr;
}

bool join_rules_find_ended(const struct store *s, const struct change *c, struct change *ret_delete)
{
	for (unsigned role = 0; c->is_delete && role < JOIN_ROLES; role++) {
		if (!join_roles_have(JOIN_ALL_ROLES, role) || c->key.kind != kinds[role])
			continue;
		const struct join *j =
			role == JOIN_MANAGER ? find_of_manager(s, c->key.name) : lookup_by_name(s, OBJECT_JOIN, c->key.name);
		if (j == nullptr || !join_roles_have(j->roles, role))
			return false;
		*ret_delete = (struct change){ .key = object_key_of(OBJECT_JOIN, j), .is_delete = true };
		return true;
	}
	return false;
}
