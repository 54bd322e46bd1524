#include "manager/io/joining/application.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/model/value_text.h"
#include "common/tls/pki.h"
#include "common/tls/token_text.h"
#include "manager/config/bgp_password.h"
#include "manager/core/access/access_rules.h"
#include "manager/core/joining/join_rules.h"
#include "manager/core/joining/token_rules.h"
#include "manager/core/state/manager_addresses.h"
#include "manager/core/state/rules.h"
#include "manager/io/peers/commands.h"
#include "manager/io/peers/peer.h"
#include "manager/io/peers/renewal_service.h"
#include "manager/io/peers/roster.h"

static int check_issuer(const struct server *s, struct error *err)
{
	const unsigned long long id = s->config.id;
	struct certificate c;
	struct error why = {};
	if (s->config.issuer.dir[0] == '\0')
		return error_set(err, ERR_CONFLICT,
		                 "manager %llu has no issuer, so it cannot admit machines; run `anantactl pki delegate`, and "
		                 "name the result as \"issuer\" in each manager's configuration",
		                 id);
	if (issuer_read_certificate(&s->config.issuer, &c, &why) != 0 || c.until_s <= server_clock_ms() / 1000)
		return error_set(err, ERR_CONFLICT, "manager %llu cannot use its issuer: %s", id,
		                 why.code != 0 ? why.text : "it has expired");
	return 0;
}

// The issuer's key can assume any identity, so it leaves the machine only if the manager's configuration allows that.
static uint32_t grantable_roles(const struct server *s)
{
	return s->config.shares_issuer ? JOIN_USUAL_ROLES : JOIN_USUAL_ROLES & ~(1u << JOIN_MANAGER);
}

static int check_grantable(const struct server *s, uint32_t roles, struct error *err)
{
	if (!join_roles_have(roles & ~grantable_roles(s), JOIN_MANAGER))
		return 0;
	return error_set(err, ERR_DENIED,
	                 "a joining manager needs the issuer's key, which manager %llu does not share; use --roles "
	                 "mux,agent, or set issuer.share in each manager's configuration",
	                 (unsigned long long)s->config.id);
}

// Returns true if `init` has set the site up for BGP, and its muxes do not share the managers' servers.
static bool is_cloud(const struct store *store)
{
	for (uint32_t i = 0; i < store->muxes.n; i++)
		if (store_mux(store, i)->is_shared)
			return false;
	return store->settings.has_locators;
}

// A token that names no roles admits a manager only where whole servers join a site that still lacks managers.
static uint32_t choose_default_roles(const struct server *s, const struct token *t)
{
	const struct store *store = &s->machine.state.store;
	const bool lacks_managers = store->managers.n < JOIN_MANAGERS_WANTED && !is_cloud(store);
	const bool admits_manager = t->replaces[0] != '\0' || (lacks_managers && t->n_prefixes == 0);
	return admits_manager ? grantable_roles(s) : JOIN_USUAL_ROLES & ~(1u << JOIN_MANAGER);
}

// A join token expires no later than the access token that creates it.
static void bind_to_caller(const struct peer *p, struct token *t)
{
	const uint64_t now_ms = server_state_ms(p->server);
	const struct access_token *parent = access_lookup(&p->server->machine.state.store, p->caller.token, 0);
	memcpy(t->parent, p->caller.token, sizeof t->parent);
	if (parent != nullptr && now_ms + t->ttl_s * 1000ull > parent->expires_ms)
		t->ttl_s = parent->expires_ms > now_ms ? (uint32_t)((parent->expires_ms - now_ms) / 1000) : 0;
}

int application_stamp_tokens(const struct peer *p, struct change_list *changes, struct error *err)
{
	for (uint32_t i = 0; p->who.role == IDENTITY_OPERATOR && i < changes->n; i++) {
		const struct change *c = &changes->items[i];
		char root[FINGERPRINT_BYTES] = "";
		if (c->key.kind != OBJECT_TOKEN || c->is_delete || c->token->is_revoked)
			continue;
		TRY(check_issuer(p->server, err));
		TRY(check_grantable(p->server, c->token->roles, err));
		if (c->token->roles == 0)
			c->token->roles = choose_default_roles(p->server, c->token);
		if (!credentials_find_root(p->server->credentials, root))
			return error_set(err, ERR_CONFLICT, "the leader's certificate is not valid by its own ca.crt");
		text_format(c->token->pin, sizeof c->token->pin, "%.*s", TOKEN_PIN_BYTES - 1, root);
		memcpy(c->token->creator, p->who.name, sizeof c->token->creator);
		bind_to_caller(p, c->token);
	}
	return 0;
}

// Applies the token's tenant to the join. A machine learns the tenant from its preview, so only a preview may give a
// name without the tenant.
static void take_tenant(struct application *a, const char *tenant)
{
	const struct join_request *r = &a->request.join_request;
	struct ip_addr from;
	uint16_t port;
	memcpy(a->join.tenant, tenant, NAME_BYTES);
	memcpy(a->reply.join_reply.tenant, tenant, NAME_BYTES);
	a->join.is_at_address = ip_endpoint_parse(a->from, &from, &port, nullptr) == 0 &&
	                        (ip_addr_equal(&from, &r->machine.addr) || ip_addr_equal(&from, &r->machine.addr6));
	a->join.is_at_address6 = a->join.is_at_address && ip_addr_equal(&from, &r->machine.addr6);
	if (r->is_preview && !join_name_is_of(tenant, r->machine.name))
		join_name_format(tenant, r->machine.name, a->join.machine.name);
}

// A wrong secret and an unknown ID get the same answer.
static int check_secret(const struct store *store, struct application *a, struct error *err)
{
	const struct join_request *r = &a->request.join_request;
	const struct token *token = token_lookup(store, r->token);
	if (token == nullptr || !token_secret_matches(r->secret, token))
		return error_set(
			err, ERR_DENIED,
			"the site does not know this token, which may have expired; `anantactl token create` makes a new one");
	a->join =
		(struct join){ .machine = r->machine, .roles = r->roles != 0 ? r->roles : token->roles, .insists = r->insists };
	if (!join_roles_have(a->join.roles, JOIN_GATEWAY))
		a->join.machine.gateway_port = 0;
	memcpy(a->join.token, token->id, sizeof token->id);
	text_format(a->author, sizeof a->author, "token/%s", token->id);
	if (token->roles == JOIN_AS_TENANT && r->tenant_request == nullptr)
		return error_set(err, ERR_DENIED, "token %s gives a tenant's certificate, and admits no machine", token->id);
	if (token->roles == JOIN_AS_TENANT && strcmp(r->machine.name, token->tenant) != 0)
		return error_set(err, ERR_DENIED, "token %s is for the cluster \"%s\"", token->id, token->tenant);
	if (token->tenant[0] != '\0')
		take_tenant(a, token->tenant);
	return 0;
}

static int take_proofs(const struct store *store, struct application *a, const struct certificate *shown,
                       struct error *err)
{
	char *const *requests = a->request.join_request.requests;
	for (unsigned role = 0; role < JOIN_ROLES; role++)
		if (requests[role] != nullptr && pki_fingerprint_request(requests[role], a->join.keys[role], err) != 0)
			return error_prefix(err, "%s: ", join_role_name(role));
	const struct identity *who = &shown->identity;
	const bool is_valid =
		certificate_is_valid(shown, server_clock_ms() / 1000) &&
		standing_check(store_lookup_standing(store, who), shown->from_s, shown->fingerprint, nullptr) == 0;
	const bool is_node = join_roles_have(a->join.roles, who->role == IDENTITY_MUX ? JOIN_MUX : JOIN_AGENT) &&
	                     (who->role == IDENTITY_MUX || who->role == IDENTITY_AGENT);
	a->adds_address = is_valid && is_node && strcmp(who->name, a->join.machine.name) == 0 &&
	                  !a->request.join_request.is_preview && join_rules_adds_address(store, &a->join);
	a->join.is_member = a->adds_address || (is_valid && join_rules_is_member(store, &a->join.machine, who));
	return 0;
}

static int check_gateway(const struct server *s, const struct ip_addr *addr, struct error *err)
{
	if (ip_addr_is_unspecified(addr) || roster_find_gateway(s->roster, addr) == nullptr)
		return 0;
	return error_set(err, ERR_CONFLICT, "address: %s is the gateway of other nodes", IP_ADDR_TEXT(addr));
}

// Finds out how the state machine would decide on the join now.
static int rehearse_join(struct server *s, struct application *a, struct error *err)
{
	const struct cluster_state *state = &s->machine.state;
	const uint64_t now_ms = server_state_ms(s);
	struct join_reply *reply = &a->reply.join_reply;
	SCOPED(change_list_fini) struct change_list changes = {};
	if (join_append(&changes, &a->join) != 0)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	TRY(rules_expand_join(state, &changes, now_ms, &reply->roles, err));
	for (uint32_t i = 0; i < changes.n; i++)
		TRY(manager_addresses_check(&state->store, &changes.items[i], err));
	TRY(check_gateway(s, &a->join.machine.addr, err));
	TRY(check_gateway(s, &a->join.machine.addr6, err));
	a->join.roles = reply->roles;
	a->join.manager_id = reply->manager_id =
		join_roles_have(reply->roles, JOIN_MANAGER) ? changes.items[0].join->manager_id : 0;
	return 0;
}

static int sign_for_role(const struct server *s, struct application *a, enum join_role role, struct error *err)
{
	const char *request = a->request.join_request.requests[role];
	const struct identity who = join_identity(&a->join, role);
	char **chain = &a->reply.join_reply.chains[role];
	char names[JOIN_GATEWAY_TEXT_BYTES] = "";
	struct certificate c;
	struct error why = {};
	if (request == nullptr)
		return error_set(err, ERR_INVALID, "%s: the signing request is missing", join_role_name(role));
	if (role == JOIN_GATEWAY)
		join_gateway_names(&a->join.machine, names);
	if (issuer_sign_server(&s->config.issuer, &who, names, request, server_clock_ms() / 1000, 0, chain, &why) != 0 ||
	    certificate_parse(*chain, &c, &why) != 0)
		return error_set(err, ERR_CONFLICT, "manager %llu cannot use its issuer: %s", (unsigned long long)s->config.id,
		                 why.text);
	memcpy(a->join.certificates[role], c.fingerprint, sizeof c.fingerprint);
	return 0;
}

// The certificate must begin after the identity's last revocation.
int application_sign_tenant(const struct server *s, const char *tenant, const char *request, char **ret_chain,
                            struct error *err)
{
	const struct identity who = token_tenant_identity(tenant);
	const struct standing *standing = store_lookup_standing(&s->machine.state.store, &who);
	const uint64_t first_s = standing != nullptr ? standing->revoked_ms / 1000 + 1 : 0;
	const uint64_t now_s = server_clock_ms() / 1000;
	if (now_s < first_s)
		return error_set(err, ERR_UNAVAILABLE, "tenant/%s was revoked a moment ago; try again", tenant);
	TRY(check_issuer(s, err));
	return issuer_sign(&s->config.issuer, &who, request, now_s, first_s, ret_chain, err);
}

int application_list_managers(const struct store *store, struct join_reply *reply, struct error *err)
{
	reply->managers = memory_array(store->managers.n, sizeof *reply->managers);
	if (reply->managers == nullptr)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	for (; reply->n_managers < store->managers.n; reply->n_managers++)
		reply->managers[reply->n_managers] = *store_manager(store, reply->n_managers);
	return 0;
}

// A tenant's machines and a gateway have no BGP sessions. A preview leaves no audit record, so it gets no secret.
static int add_bgp_password(const struct server *s, struct application *a, struct error *err)
{
	struct join_reply *reply = &a->reply.join_reply;
	if (a->join.tenant[0] != '\0' || (a->join.roles & JOIN_USUAL_ROLES) == 0)
		return 0;
	if (bgp_password_read(s->config.issuer.dir, reply->bgp_password, err) != 0) {
		err->code = ERR_CONFLICT;
		return error_prefix(err, "manager %llu cannot read ", (unsigned long long)s->config.id);
	}
	reply->has_bgp_password = reply->bgp_password[0] != '\0';
	if (a->request.join_request.is_preview)
		explicit_bzero(reply->bgp_password, sizeof reply->bgp_password);
	return 0;
}

int application_prepare(struct server *s, struct application *a, const struct certificate *shown, struct error *err)
{
	const struct store *store = &s->machine.state.store;
	struct join_reply *reply = &a->reply.join_reply;
	a->reply = (struct message){ .type = MESSAGE_JOIN_REPLY, .request_id = a->request.request_id, .join_reply = {} };
	TRY(check_secret(store, a, err));
	TRY(check_issuer(s, err));
	TRY(take_proofs(store, a, shown, err));
	if (a->join.is_member && a->request.join_request.is_preview && a->request.join_request.roles == 0)
		a->join.roles = join_rules_missing_roles(store, &a->join);
	if (a->join.roles != 0) {
		TRY(rehearse_join(s, a, err));
		TRY(check_grantable(s, a->join.roles, err));
	}
	if (a->adds_address)
		return application_list_managers(store, reply, err);
	TRY(add_bgp_password(s, a, err));
	reply->schema = store->schema;
	if (a->request.join_request.is_preview)
		return application_list_managers(store, reply, err);
	// Signing comes first, because the command names the certificates, and a broken issuer must not use up the token.
	for (unsigned role = 0; role < JOIN_ROLES; role++)
		if (join_roles_have(a->join.roles, role))
			TRY(sign_for_role(s, a, role, err));
	const char *tenant_request = a->request.join_request.tenant_request;
	if (a->join.roles == JOIN_AS_TENANT)
		TRY(application_sign_tenant(s, a->join.tenant, tenant_request, &reply->tenant_chain, err));
	return credentials_write_authorities(s->credentials, &reply->authorities, err);
}

// With the issuer, the new manager can renew certificates and admit machines when all earlier ones are gone.
static int equip_manager(struct server *s, struct application *a, struct error *err)
{
	struct join_reply *reply = &a->reply.join_reply;
	struct pki_pair issuer;
	const int code = pki_read_authority(s->config.issuer.dir, &issuer, err);
	reply->issuer_certificate = issuer.certificate;
	reply->issuer_key = issuer.key;
	reply->issuer_life_s = s->config.issuer.life_s;
	reply->issuer_grace_s = s->config.issuer.grace_s;
	return code != 0 ? code : sign_for_role(s, a, JOIN_MANAGER, err);
}

static void note_issued(struct server *s, const struct application *a, const char *chain)
{
	struct certificate c;
	if (chain != nullptr && certificate_parse(chain, &c, nullptr) == 0)
		renewal_service_note_issued(s, a->author, a->from, &c);
}

int application_finish(struct server *s, struct application *a, struct error *err)
{
	const struct store *store = &s->machine.state.store;
	const struct join *done = join_rules_find_earlier(store, &a->join);
	struct join_reply *reply = &a->reply.join_reply;
	if (a->adds_address)
		return 0;
	if (reply->roles == JOIN_AS_TENANT) {
		note_issued(s, a, reply->tenant_chain);
		return application_list_managers(store, reply, err);
	}
	if (done == nullptr)
		return error_set(err, ERR_CONFLICT, "the machine was removed while it joined");
	// Another join may have taken the number that this certificate has, or the last place.
	memory_free(reply->chains[JOIN_MANAGER]);
	reply->chains[JOIN_MANAGER] = nullptr;
	reply->roles &= done->roles;
	a->join.manager_id = reply->manager_id = join_roles_have(reply->roles, JOIN_MANAGER) ? done->manager_id : 0;
	if (application_list_managers(store, reply, err) != 0 || (reply->manager_id != 0 && equip_manager(s, a, err) != 0))
		return err->code = ERR_IO; // the machine must keep its keys
	for (unsigned role = 0; role < JOIN_ROLES; role++)
		note_issued(s, a, reply->chains[role]);
	return 0;
}

void application_fini(struct application *a)
{
	pki_pair_fini(&(struct pki_pair){ .key = a->reply.join_reply.issuer_key });
	a->reply.join_reply.issuer_key = nullptr;
	message_fini(&a->request);
	message_fini(&a->reply);
	explicit_bzero(a, sizeof *a);
}
