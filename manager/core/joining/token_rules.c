#include "manager/core/joining/token_rules.h"

#include <string.h>

#include "common/base/scope.h"
#include "common/model/replay/old_schemas.h"
#include "manager/core/joining/join_prefixes.h"

const struct token *token_lookup(const struct store *s, const char *id)
{
	const struct object_key key = object_key_of_name(OBJECT_TOKEN, id);
	return store_lookup(s, &key);
}

struct identity token_tenant_identity(const char *tenant)
{
	struct identity who = { .role = IDENTITY_TENANT };
	text_copy(who.name, sizeof who.name, tenant);
	return who;
}

int token_rules_check_roles(const struct token *t, struct error *err)
{
	if (t->tenant[0] == '\0')
		return t->roles != 0 && (t->roles | JOIN_ALL_ROLES) == JOIN_ALL_ROLES
		           ? 0
		           : error_set(err, ERR_INVALID,
		                       "roles: must be some of manager, mux, agent and gateway, unless the token has a tenant");
	if (t->roles != 1u << JOIN_AGENT && t->roles != JOIN_AS_TENANT)
		return error_set(err, ERR_INVALID, "roles: a tenant's token has either the role agent or the role tenant");
	return token_check_tenant(t->tenant, err) != 0 ? error_prefix(err, "tenant: ") : 0;
}

static int check_ownership(const struct store *s, const struct token *t, struct error *err)
{
	if (t->tenant[0] == '\0' || t->roles == JOIN_AS_TENANT || store_enforces_ownership(s))
		return 0;
	return error_set(
		err, ERR_DENIED,
		"a tenant's agent could attach any address; run `anantactl settings set security.ownership=enforced` first");
}

static int check_prefixes(const struct store *s, const struct token *t, struct error *err)
{
	if (t->n_prefixes == 0)
		return 0;
	if (t->tenant[0] != '\0' || !join_roles_have(t->roles, JOIN_AGENT))
		return error_set(err, ERR_INVALID, "prefixes: need a token that has the role agent, and no tenant");
	if (join_prefixes_check(t->prefixes, t->n_prefixes, err) != 0)
		return error_prefix(err, "prefixes: ");
	if (replays_before(s, SCHEMA_NAMES))
		return replay_refuse(err, "joins with --uplink or --prefixes: all managers must support them");
	return 0;
}

static int complete_new(const struct store *s, struct token *t, uint64_t now_ms, struct error *err)
{
	if (!token_is_hex(t->id, sizeof t->id) || !token_is_hex(t->hash, sizeof t->hash))
		return error_set(err, ERR_INVALID, "token: its ID and its hash must be hex digits");
	if (t->tenant[0] != '\0' && replays_before(s, SCHEMA_CLUSTERS))
		return error_set(
			err, ERR_VERSION,
			"tenant: all managers must support it; upgrade them, and then run `anantactl cluster finalize`");
	if (join_roles_have(t->roles, JOIN_GATEWAY) && replays_before(s, SCHEMA_CALLERS))
		return replay_refuse(err, "roles: all managers must support gateways");
	if (t->parent[0] != '\0' && replays_before(s, SCHEMA_STAYS))
		return replay_refuse(err,
		                     "read-only tokens, rotation, and join tokens over HTTP: all managers must support them");
	if (token_rules_check_roles(t, err) != 0)
		return ERR_INVALID;
	TRY(check_ownership(s, t, err));
	TRY(check_prefixes(s, t, err));
	if (t->max_uses == 0 || t->max_uses > LIMIT_TOKEN_USES)
		return error_set(err, ERR_INVALID, "uses: must be 1 to %d, got %u", LIMIT_TOKEN_USES, t->max_uses);
	if (t->ttl_s == 0 || t->ttl_s > TOKEN_TTL_MAX_S)
		return error_set(err, ERR_INVALID, "ttl: must be 1s to %dd, got %us", LIMIT_TOKEN_DAYS, t->ttl_s);
	if (s->tokens.n >= LIMIT_TOKENS)
		return error_set(err, ERR_LIMIT,
		                 "the site holds %d tokens already, which is the limit; `anantactl token revoke` makes room",
		                 LIMIT_TOKENS);
	join_prefixes_note_replaced(s, t);
	t->n_uses = 0;
	t->created_ms = now_ms;
	t->expires_ms = now_ms + t->ttl_s * 1000ull;
	return 0;
}

int token_rules_check(const struct store *s, struct change *c, uint64_t now_ms, struct error *err)
{
	const struct token *old = token_lookup(s, c->key.name);
	if (old == nullptr && (c->is_delete || c->token->is_revoked))
		return error_set(err, ERR_NOT_FOUND, "there is no token %s; see `anantactl token list`", c->key.name);
	if (c->is_delete)
		return 0;
	struct token *t = c->token;
	if (old == nullptr)
		return complete_new(s, t, now_ms, err);
	const bool revokes = t->is_revoked;
	if (!revokes && strcmp(t->hash, old->hash) != 0)
		return error_set(err, ERR_CONFLICT, "another token has the ID %s; try again", old->id);
	*t = *old;
	t->is_revoked = old->is_revoked || revokes;
	if (revokes && t->expires_ms > now_ms)
		t->expires_ms = now_ms;
	return 0;
}

static bool falls_with(const struct store *s, const struct token *t, struct identity who)
{
	const struct standing *standing = store_lookup_standing(s, &who);
	return standing != nullptr && standing->revoked_ms >= t->created_ms;
}

bool token_is_revoked(const struct store *s, const struct token *t)
{
	struct identity creator = { .role = IDENTITY_OPERATOR };
	memcpy(creator.name, t->creator, sizeof creator.name);
	return t->is_revoked || falls_with(s, t, creator) || falls_with(s, t, token_tenant_identity(t->tenant));
}

int token_rules_check_valid(const struct store *s, const struct token *t, uint64_t now_ms, struct error *err)
{
	const bool is_revoked = token_is_revoked(s, t);
	if (!is_revoked && now_ms < t->expires_ms)
		return check_ownership(s, t, err);
	return error_set(err, ERR_DENIED, "token %s %s; `anantactl token create`%s makes a new one", t->id,
	                 is_revoked ? "is revoked" : "has expired", t->tenant[0] != '\0' ? " or `kubernetes add`" : "");
}

int token_rules_list_spent(const struct store *s, uint64_t now_ms, struct change_list *changes)
{
	const uint64_t kept_ms = s->tokens.n > LIMIT_TOKENS / 2 ? 0 : TOKEN_KEPT_MS;
	for (uint32_t i = 0; i < s->tokens.n; i++) {
		const struct token *t = store_at(&s->tokens, i);
		if (now_ms >= t->expires_ms + kept_ms &&
		    change_list_append(changes, &(struct change){ .key = object_key_of(OBJECT_TOKEN, t), .is_delete = true }) !=
		        0)
			return ERR_NO_MEMORY;
	}
	return 0;
}
