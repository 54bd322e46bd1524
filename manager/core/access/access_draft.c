#include "manager/core/access/access_draft.h"

#include <string.h>

#include "common/base/scope.h"
#include "manager/core/access/access_rules.h"

#define SESSION_S (ACCESS_SESSION_HOURS * 3600u)

static uint64_t end_after(uint64_t now_ms, uint32_t ttl_s, uint64_t latest_ms)
{
	const uint64_t end_ms = now_ms + ttl_s * 1000ull;
	return end_ms < latest_ms ? end_ms : latest_ms;
}

// Only an operator's choice of a name makes a new identity, since an identity has its own grant and share.
static int choose_identity(const struct identity *creator, const struct access_draft_request *wish,
                           struct access_token *t, struct error *err)
{
	const bool has_tenant = wish->tenant[0] != '\0';
	const bool is_operator = creator->role == IDENTITY_OPERATOR;
	t->who = *creator;
	if (wish->role != IDENTITY_NONE || has_tenant)
		t->who.role = wish->role != IDENTITY_NONE ? wish->role : IDENTITY_TENANT;
	if (!identity_is_client(t->who.role))
		return error_set(err, ERR_INVALID, "role: must be operator, viewer, placer or tenant");
	if (has_tenant && t->who.role != IDENTITY_TENANT)
		return error_set(err, ERR_INVALID, "tenant: only the role tenant has one, not %s",
		                 identity_role_name(t->who.role));
	if (!has_tenant && t->who.role == IDENTITY_TENANT && is_operator)
		return error_set(err, ERR_INVALID, "tenant: is required for the role tenant");
	if (has_tenant && !text_is_name(wish->tenant))
		return error_set(err, ERR_INVALID, "tenant: must be 1 to 63 characters from A-Z a-z 0-9 . _ -");
	if (is_operator && t->is_read_only && t->who.role == IDENTITY_OPERATOR)
		t->who.role = IDENTITY_VIEWER;
	if (has_tenant || is_operator)
		text_copy(t->who.name, sizeof t->who.name, has_tenant ? wish->tenant : t->name);
	return 0;
}

// Sets the person that an operator has named. The token already has its creator's person, and nobody who has signed on
// can act under another name.
static int choose_person(const struct identity *creator, const char *person, struct access_token *t, struct error *err)
{
	if (person == nullptr || person[0] == '\0')
		return 0;
	if (creator->role != IDENTITY_OPERATOR || t->person[0] != '\0')
		return error_set(err, ERR_DENIED, "only an operator who has not come through sign-on may name a person");
	for (const char *at = person; *at != '\0'; at++)
		if (*at < ' ' || *at > '~')
			return error_set(err, ERR_INVALID, "person: must be printable ASCII");
	text_copy(t->person, sizeof t->person, person);
	return 0;
}

static const struct access_token *parent_of(const struct store *s, const struct access_token *t)
{
	return access_lookup(s, t->parent, 0);
}

// Sign-on names a token after its person, and for most roles the identity, too. Nobody else may borrow that name.
static int check_name(const struct store *s, const struct access_token *t, struct error *err)
{
	for (uint32_t i = 0; i < s->access.n; i++) {
		const struct access_token *other = store_at(&s->access, i);
		if (other->person[0] == '\0' || strcmp(other->name, t->name) != 0 || strcmp(other->person, t->person) == 0)
			continue;
		const struct access_token *parent = parent_of(s, other);
		if ((parent == nullptr || parent->person[0] == '\0') && access_may_see(&t->creator, other))
			return error_set(err, ERR_CONFLICT, "name: \"%s\" stands for a person who has signed on; choose another",
			                 t->name);
	}
	return 0;
}

// Returns the earliest token in the unbroken chain of read-only tokens that has created `t`. Returns NULL if the
// creator of `t` could write.
static const struct access_token *find_reader(const struct store *s, const struct access_token *t)
{
	const struct access_token *reader = nullptr;
	for (t = parent_of(s, t); t != nullptr && t->is_read_only; t = parent_of(s, t))
		reader = t;
	return reader;
}

// Limits the tokens that read-only tokens create. Each read-only token must leave as much of its identity's room as it
// takes, and all of them together must leave a quarter. Only the leader checks this, so replicas of every version
// agree.
static int check_share_of_readers(const struct store *s, const struct access_token *t, struct error *err)
{
	const struct access_token *reader = find_reader(s, t);
	uint32_t n_all = 0;
	uint32_t n_of_readers = 0;
	uint32_t n_own = 0;
	if (reader == nullptr || t->who.role == IDENTITY_VIEWER)
		return 0;
	for (uint32_t i = 0; i < s->access.n; i++) {
		const struct access_token *other = store_at(&s->access, i);
		if (!identity_equal(&other->creator, &t->creator))
			continue;
		const struct access_token *its_reader = find_reader(s, other);
		n_all++;
		n_of_readers += its_reader != nullptr;
		n_own += its_reader == reader;
	}
	if (n_own + n_all < LIMIT_ACCESS_TOKENS_OF_ONE && n_of_readers < ACCESS_TOKENS_OF_READERS)
		return 0;
	return error_set(
		err, ERR_LIMIT,
		"read-only tokens have created %u tokens and sessions, and this one %u of them; the remaining room "
		"is kept for other tokens, so revoke some",
		n_of_readers, n_own);
}

static int draft_token(const struct access_creator *creator, const struct access_draft_request *wish,
                       struct access_token *t, struct error *err)
{
	const uint32_t default_s = wish->kind == ACCESS_CODE ? SESSION_S : ACCESS_DEFAULT_DAYS * 86400u;
	if (wish->ttl_s > ACCESS_TTL_MAX_S)
		return error_set(err, ERR_INVALID, "ttl: must be at most %dd", LIMIT_ACCESS_DAYS);
	text_copy(t->name, sizeof t->name, wish->name[0] != '\0' ? wish->name : creator->who.name);
	t->expires_ms = end_after(t->created_ms, wish->ttl_s != 0 ? wish->ttl_s : default_s, creator->until_ms);
	if (wish->kind == ACCESS_CODE) {
		t->session_ends_ms = t->expires_ms;
		t->expires_ms = end_after(t->created_ms, ACCESS_CODE_MINUTES * 60u, t->session_ends_ms);
	}
	TRY(choose_person(&creator->who, wish->person, t, err));
	return choose_identity(&creator->who, wish, t, err);
}

static int draft_session(const struct access_token *from, struct access_token *t, struct error *err)
{
	if (from == nullptr)
		return error_set(err, ERR_INVALID, "a session begins with a code or a token");
	memcpy(t->name, from->name, sizeof t->name);
	t->who = from->who;
	t->expires_ms = end_after(t->created_ms, SESSION_S, from->expires_ms);
	return 0;
}

// The session takes the code's place. A second command with the same code finds its caller gone.
static int exchange_code(const struct access_token *code, struct access_token *t, struct change_list *changes)
{
	t->creator = code->creator;
	memcpy(t->parent, code->parent, sizeof t->parent);
	t->expires_ms = code->session_ends_ms;
	return change_list_append(changes,
	                          &(struct change){ .key = object_key_of(OBJECT_ACCESS, code), .is_delete = true });
}

static int check_draft(const struct store *s, struct access_token *t, struct error *err)
{
	const struct change put = { .key = object_key_of(OBJECT_ACCESS, t), .access = t };
	TRY(access_rules_check_right(s, &t->creator, &put, err));
	TRY(access_rules_check(s, &put, err));
	if (t->kind != ACCESS_SESSION)
		TRY(check_name(s, t, err));
	return check_share_of_readers(s, t, err);
}

int access_draft(const struct store *s, const struct access_creator *creator, const struct access_draft_request *wish,
                 uint64_t now_ms, struct change_list *changes, struct error *err)
{
	const struct access_token *from = creator->token;
	const bool has_code = from != nullptr && from->kind == ACCESS_CODE;
	struct access_token t = { .kind = wish->kind, .creator = creator->who, .created_ms = now_ms };
	if (has_code && wish->kind != ACCESS_SESSION)
		return access_refuse(err);
	text_copy(t.hash, sizeof t.hash, wish->hash);
	memcpy(t.id, t.hash, sizeof t.id - 1);
	t.is_read_only = wish->is_read_only || (from != nullptr && from->is_read_only);
	access_mark_hash(&t, t.hash);
	text_copy(t.parent, sizeof t.parent, from != nullptr ? from->id : "");
	text_copy(t.person, sizeof t.person, from != nullptr ? from->person : "");
	int code = wish->kind == ACCESS_SESSION ? draft_session(from, &t, err) : draft_token(creator, wish, &t, err);
	if (code == 0)
		code = has_code ? exchange_code(from, &t, changes) : check_draft(s, &t, err);
	if (code == 0)
		code = change_list_append_copy(changes, OBJECT_ACCESS, &t);
	return code == ERR_NO_MEMORY ? error_set(err, ERR_NO_MEMORY, "out of memory") : code;
}

static int check_may_rotate(const struct store *s, const struct access_creator *caller, const struct access_token *t,
                            struct error *err)
{
	const struct access_token *own = caller->token;
	if (t->kind != ACCESS_TOKEN)
		return error_set(err, ERR_INVALID, "id: %s is a %s, and only a token can be rotated", t->id,
		                 access_kind_name(t->kind));
	const bool depends =
		own != nullptr ? access_depends_on(s, t, nullptr, own->id) : access_depends_on(s, t, &caller->who, "");
	if (own != t && !depends)
		return error_set(err, ERR_DENIED, "only token %s itself and its creator may rotate it; revoke it instead",
		                 t->id);
	if (strcmp(t->person, own != nullptr ? own->person : "") != 0)
		return error_set(err, ERR_DENIED,
		                 "token %s acts under the name of a person, who alone may rotate it; revoke it instead", t->id);
	if (t->expires_ms > caller->until_ms)
		return error_set(err, ERR_DENIED, "token %s outlives your certificate, so you may not rotate it", t->id);
	return 0;
}

int access_draft_rotation(const struct store *s, const struct access_creator *caller,
                          const struct access_rotation *rotation, uint64_t now_ms, struct change_list *changes,
                          struct error *err)
{
	const struct access_token *old = access_lookup(s, rotation->id, now_ms);
	if (old == nullptr || !access_may_see(&caller->who, old))
		return error_set(err, ERR_NOT_FOUND, "there is no access token %s", rotation->id);
	if (rotation->ttl_s > ACCESS_TTL_MAX_S)
		return error_set(err, ERR_INVALID, "ttl: must be at most %dd", LIMIT_ACCESS_DAYS);
	TRY(check_may_rotate(s, caller, old, err));
	const struct access_token *parent = access_lookup(s, old->parent, now_ms);
	uint64_t asked_ms = end_after(now_ms, rotation->ttl_s, caller->until_ms);
	if (parent != nullptr && asked_ms > parent->expires_ms)
		asked_ms = parent->expires_ms;
	struct access_token t = *old;
	if (asked_ms > t.expires_ms)
		t.expires_ms = asked_ms;
	memcpy(t.previous_hash, old->hash, sizeof t.previous_hash);
	t.previous_ends_ms = end_after(now_ms, rotation->overlap_s, old->expires_ms);
	text_copy(t.hash, sizeof t.hash, rotation->hash);
	access_mark_hash(&t, t.hash);
	const struct change put = { .key = object_key_of(OBJECT_ACCESS, &t), .access = &t };
	TRY(access_rules_check_right(s, &caller->who, &put, err));
	TRY(access_rules_check(s, &put, err));
	if (change_list_append_copy(changes, OBJECT_ACCESS, &t) != 0)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	return 0;
}
