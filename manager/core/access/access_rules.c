#include "manager/core/access/access_rules.h"

#include <string.h>

#include "common/base/scope.h"
#include "common/model/replay/old_schemas.h"
#include "common/model/value_text.h"

#define NAME_RULE "name: must be 1 to 63 characters from A-Z a-z 0-9 . _ -, and begin with a letter or digit"

static const struct access_token *lookup_token_by_id(const struct store *s, const char *id)
{
	const struct object_key key = object_key_of_name(OBJECT_ACCESS, id);
	return id[0] != '\0' ? store_lookup(s, &key) : nullptr;
}

const struct access_token *access_lookup(const struct store *s, const char *id, uint64_t now_ms)
{
	const struct access_token *t = lookup_token_by_id(s, id);
	return t != nullptr && now_ms < t->expires_ms ? t : nullptr;
}

int access_refuse(struct error *err)
{
	return error_set(err, ERR_UNAUTHENTICATED,
	                 "the token is unknown, revoked or expired; `anantactl access create` makes a new one");
}

int access_check_caller(const struct store *s, const struct caller *caller, const struct identity *who, uint64_t now_ms,
                        struct error *err)
{
	const struct access_token *t = access_lookup(s, caller->token, now_ms);
	return t != nullptr && identity_equal(&t->who, who) ? 0 : access_refuse(err);
}

// ---- rights ----

bool access_may_see(const struct identity *who, const struct access_token *t)
{
	return who->role == IDENTITY_OPERATOR || who->role == IDENTITY_VIEWER || identity_equal(who, &t->who);
}

static int refuse_missing(const char *id, struct error *err)
{
	return error_set(err, ERR_NOT_FOUND, "there is no access token %s", id);
}

int access_rules_check_right(const struct store *s, const struct identity *author, const struct change *c,
                             struct error *err)
{
	const struct access_token *t = c->is_delete ? lookup_token_by_id(s, c->key.name) : c->access;
	if (c->is_delete && (t == nullptr || !access_may_see(author, t)))
		return refuse_missing(c->key.name, err);
	if (author->role == IDENTITY_OPERATOR || identity_equal(author, &t->who))
		return 0;
	return error_set(err, ERR_DENIED, "%s may %s only tokens with its own rights; others take the role operator",
	                 IDENTITY_TEXT(author), c->is_delete ? "revoke" : "create");
}

// ---- new objects ----

static int check_identity(const struct store *s, const struct identity *who, struct error *err)
{
	char text[IDENTITY_TEXT_BYTES];
	const struct standing *standing = store_lookup_standing(s, who);
	identity_format(who, text);
	if (standing != nullptr && standing->state != STANDING_ADMITTED)
		return error_set(err, ERR_CONFLICT, "%s is revoked; `anantactl pki admit %s` lets it in again", text, text);
	if (who->role == IDENTITY_TENANT && store_lookup_grant(s, who) == nullptr)
		return error_set(err, ERR_INVALID,
		                 "tenant: %s has no grant, which says what its tokens may do; run `anantactl grant set %s "
		                 "--tenants %s` first",
		                 text, text, who->name);
	return 0;
}

static int check_depth(const struct store *s, const struct access_token *t, struct error *err)
{
	for (uint32_t depth = 1; t->parent[0] != '\0'; depth++) {
		if (depth == LIMIT_ACCESS_DEPTH)
			return error_set(err, ERR_LIMIT,
			                 "this token ends a chain of %d, each created with the one before, which is the limit",
			                 LIMIT_ACCESS_DEPTH);
		t = lookup_token_by_id(s, t->parent);
		if (t == nullptr)
			return access_refuse(err);
	}
	return 0;
}

static int check_room(const struct store *s, const struct identity *creator, struct error *err)
{
	uint32_t n_own = 0;
	uint32_t n_of_others = 0;
	for (uint32_t i = 0; creator->role != IDENTITY_OPERATOR && i < s->access.n; i++) {
		const struct access_token *t = store_at(&s->access, i);
		n_own += identity_equal(&t->creator, creator);
		n_of_others += t->creator.role != IDENTITY_OPERATOR;
	}
	if (n_own >= LIMIT_ACCESS_TOKENS_OF_ONE)
		return error_set(err, ERR_LIMIT, "%s has created %u tokens and sessions, which is the limit; revoke some",
		                 IDENTITY_TEXT(creator), n_own);
	if (n_of_others >= LIMIT_ACCESS_TOKENS_OF_OTHERS)
		return error_set(err, ERR_LIMIT, "the remaining room for tokens and sessions is reserved for operators");
	if (s->access.n >= LIMIT_ACCESS_TOKENS)
		return error_set(err, ERR_LIMIT, "the site holds %d tokens and sessions, which is the limit; revoke some",
		                 LIMIT_ACCESS_TOKENS);
	return 0;
}

// Checks that the token is still the one from which the leader has derived the rotation.
static int check_rotation(const struct store *s, const struct access_token *t, struct error *err)
{
	const struct access_token *old = lookup_token_by_id(s, t->id);
	if (old == nullptr)
		return refuse_missing(t->id, err);
	if (strcmp(old->hash, t->previous_hash) != 0)
		return error_set(err, ERR_CONFLICT, "somebody else has just rotated token %s", t->id);
	return 0;
}

static int check_token(const struct store *s, const struct access_token *t, struct error *err)
{
	const bool is_rotated = t->previous_hash[0] != '\0';
	if ((t->is_read_only || is_rotated) && replays_before(s, SCHEMA_STAYS))
		return replay_refuse(err,
		                     "read-only tokens, rotation, and join tokens over HTTP: all managers must support them");
	if (is_rotated)
		return check_rotation(s, t, err);
	if (t->person[0] != '\0' && replays_before(s, SCHEMA_STAYS))
		return replay_refuse(err, "all managers must support sign-on");
	if (!text_is_name(t->name))
		return error_set(err, ERR_INVALID, NAME_RULE);
	if (lookup_token_by_id(s, t->id) != nullptr)
		return error_set(err, ERR_CONFLICT, "another token has the ID %s", t->id);
	TRY(check_identity(s, &t->who, err));
	TRY(check_depth(s, t, err));
	return check_room(s, &t->creator, err);
}

static int check_gateway(const struct store *s, const struct change *c, struct error *err)
{
	char url[GATEWAY_URL_BYTES];
	const bool is_known = store_lookup(s, &c->key) != nullptr;
	if (c->is_delete)
		return is_known ? 0
		                : error_set(err, ERR_NOT_FOUND, "there is no gateway \"%s\"; see `anantactl gateway list`",
		                            c->key.name);
	if (!text_is_name(c->key.name))
		return error_set(err, ERR_INVALID, NAME_RULE);
	if (gateway_url_parse(c->gateway->url, url, err) != 0)
		return error_prefix(err, "url: ");
	if (!is_known && s->gateways.n >= LIMIT_GATEWAYS)
		return error_set(err, ERR_LIMIT, "the site has %d gateways, which is the limit", LIMIT_GATEWAYS);
	return 0;
}

int access_rules_check(const struct store *s, const struct change *c, struct error *err)
{
	if (replays_before(s, SCHEMA_CALLERS))
		return replay_refuse(err, "access tokens and gateways: all managers must support them");
	if (c->key.kind == OBJECT_GATEWAY)
		return check_gateway(s, c, err);
	if (c->is_delete)
		return lookup_token_by_id(s, c->key.name) != nullptr ? 0 : refuse_missing(c->key.name, err);
	return check_token(s, c->access, err);
}

// ---- ends ----

static int append_deletion(struct change_list *list, enum object_kind kind, const char *name)
{
	return change_list_append(list, &(struct change){ .key = object_key_of_name(kind, name), .is_delete = true });
}

// Returns the identity whose rights the change ends, or NULL.
static const struct identity *find_loser(const struct store *s, const struct change *c)
{
	if (c->key.kind == OBJECT_STANDING && !c->is_delete && c->standing.state == STANDING_REVOKED)
		return &c->standing.who;
	const struct grant *g = c->key.kind == OBJECT_GRANT && c->is_delete ? store_lookup(s, &c->key) : nullptr;
	return g != nullptr ? &g->who : nullptr;
}

bool access_depends_on(const struct store *s, const struct access_token *t, const struct identity *who, const char *id)
{
	for (uint32_t depth = 0; t != nullptr && depth < LIMIT_ACCESS_DEPTH; depth++, t = lookup_token_by_id(s, t->parent))
		if (who != nullptr ? identity_equal(&t->who, who) || identity_equal(&t->creator, who)
		                   : strcmp(t->parent, id) == 0)
			return true;
	return false;
}

int access_rules_list_ended(const struct store *s, const struct change *c, uint64_t now_ms, struct change_list *ended)
{
	const struct identity *loser = find_loser(s, c);
	if (loser != nullptr && loser->role == IDENTITY_GATEWAY) {
		const struct object_key key = object_key_of_name(OBJECT_GATEWAY, loser->name);
		return store_lookup(s, &key) != nullptr ? append_deletion(ended, OBJECT_GATEWAY, loser->name) : 0;
	}
	// The descendants of an expired token have expired too.
	const bool revokes =
		c->key.kind == OBJECT_ACCESS && c->is_delete && access_lookup(s, c->key.name, now_ms) != nullptr;
	if (!revokes && (loser == nullptr || !identity_is_client(loser->role)))
		return 0;
	for (uint32_t i = 0; i < s->access.n; i++) {
		const struct access_token *t = store_at(&s->access, i);
		if (access_depends_on(s, t, loser, c->key.name) && append_deletion(ended, OBJECT_ACCESS, t->id) != 0)
			return ERR_NO_MEMORY;
	}
	for (uint32_t i = 0; i < s->tokens.n; i++) {
		const struct token *join = store_at(&s->tokens, i);
		const struct access_token *parent = lookup_token_by_id(s, join->parent);
		const bool is_revoked = revokes && strcmp(join->parent, c->key.name) == 0;
		if ((is_revoked || access_depends_on(s, parent, loser, c->key.name)) &&
		    append_deletion(ended, OBJECT_TOKEN, join->id) != 0)
			return ERR_NO_MEMORY;
	}
	return 0;
}

int access_rules_list_expired(const struct store *s, uint64_t now_ms, struct change_list *expired)
{
	for (uint32_t i = 0; i < s->access.n && expired->n < ACCESS_SWEPT_MAX; i++) {
		const struct access_token *t = store_at(&s->access, i);
		if (now_ms >= t->expires_ms && append_deletion(expired, OBJECT_ACCESS, t->id) != 0)
			return ERR_NO_MEMORY;
	}
	return 0;
}
