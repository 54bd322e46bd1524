// Access tokens and sessions. The managers decide who may have which (manager/core/access).
#include <string.h>

#include "common/base/scope.h"
#include "common/io/os/clock.h"
#include "common/io/os/utc.h"
#include "common/io/os/utc_text.h"
#include "common/tls/token_text.h"
#include "manager/clients/api/base/page.h"
#include "manager/clients/api/plan/edit.h"
#include "manager/audit/object_json.h"
#include "manager/clients/rpc/access_client.h"

#define ROLES "'operator'|'viewer'|'placer'|'tenant'"
#define TOLERANCE_MS 60000
#define SHORT_LIFE "warnings?: [string] (It ends earlier than requested.)"

static int read_name(struct api_call *call, const json_t *args, const char *field, char ret_name[NAME_BYTES])
{
	const char *text = json_string_value(json_object_get(args, field));
	if (text == nullptr || (text_is_name(text) && text_copy(ret_name, NAME_BYTES, text)))
		return 0;
	return api_refuse(call, "%s: must be 1 to 63 characters from A-Z a-z 0-9 . _ -, and begin with a letter or digit",
	                  field);
}

static int read_holder(struct api_call *call, const json_t *args, struct access_request *r)
{
	const char *role = json_get_text(args, "role");
	r->role = identity_role_parse(role, strlen(role));
	TRY(read_name(call, args, "name", r->name));
	return read_name(call, args, "tenant", r->tenant);
}

// ---- tokens ----

static int list_tokens(struct api_call *call, json_t *args, json_t **ret_result)
{
	struct access_request r = { .step = ACCESS_LIST, .limit = (uint32_t)json_get_number(args, "limit") };
	const char *cursor = json_get_text(args, "cursor");
	TRY(read_holder(call, args, &r));
	if (cursor[0] != '\0' && !(token_is_hex(cursor, sizeof r.id) && text_copy(r.id, sizeof r.id, cursor)))
		return api_refuse(call, "cursor: must be the `next` of a page of this list");
	json_auto_t *items = json_array();
	do {
		SCOPED(access_reply_fini) struct access_reply reply = {};
		TRY(access_client_ask(call->client, &r, &reply, &call->err));
		for (uint32_t i = 0; i < reply.n_tokens; i++)
			json_array_append_new(items, object_json_of_access(&reply.tokens[i]));
		memcpy(r.id, reply.next, sizeof r.id);
	} while (r.limit == 0 && r.id[0] != '\0');
	*ret_result = page_make(TAKE(items), r.id);
	return 0;
}

// The text may be a secret, so the error does not quote it.
static int read_id(struct api_call *call, const json_t *args, char ret_id[ACCESS_ID_BYTES])
{
	const char *id = json_get_text(args, "id");
	if (token_is_hex(id, ACCESS_ID_BYTES) && text_copy(ret_id, ACCESS_ID_BYTES, id))
		return 0;
	return api_refuse(call, "id: must be the %d hex digits of a token's ID", ACCESS_ID_BYTES - 1);
}

static int show_token(struct api_call *call, json_t *args, json_t **ret_result)
{
	char id[ACCESS_ID_BYTES];
	SCOPED(access_reply_fini) struct access_reply reply = {};
	TRY(read_id(call, args, id));
	TRY(access_client_get(call->client, id, &reply, &call->err));
	*ret_result = object_json_of_access(reply.tokens);
	return 0;
}

// Refuses null where it would widen the token's rights. A token with neither a role nor a tenant gets all rights of its
// creator, which a script with an unset variable does not intend.
static int check_nulls(struct api_call *call, const json_t *args)
{
	if (json_is_null(json_object_get(args, "read_only")))
		return api_refuse(call, "read_only: is null, so the token could write; give a value, or leave the field out");
	const char *field = json_is_null(json_object_get(args, "role")) ? "role" : "tenant";
	if (json_given(args, "role") != nullptr || json_given(args, "tenant") != nullptr ||
	    json_object_get(args, field) == nullptr)
		return 0;
	return api_refuse(call, "%s: is null, so the token would get all your rights; give a value, or leave the field out",
	                  field);
}

// A token ends with its creator, so it may live less long than its caller thinks.
static void warn_of_short_life(const struct access_request *r, const struct access_token *t, json_t *result)
{
	const bool is_code = t->kind == ACCESS_CODE;
	const uint64_t from_ms = r->step == ACCESS_ROTATE ? clock_ms(CLOCK_REALTIME) : t->created_ms;
	const uint64_t end_ms = is_code ? t->session_ends_ms : t->expires_ms;
	uint64_t wanted_ms = r->ttl_s * 1000ull;
	if (r->ttl_s == 0 && r->step != ACCESS_ROTATE)
		wanted_ms = (is_code ? ACCESS_SESSION_HOURS : ACCESS_DEFAULT_DAYS * 24) * 3600000ull;
	const bool is_exact = r->ttl_s != 0 && r->step != ACCESS_ROTATE; // a rotation is measured by another clock
	if (wanted_ms == 0 || end_ms + (is_exact ? 0 : TOLERANCE_MS) >= from_ms + wanted_ms)
		return;
	json_t *warning = json_sprintf(
		"ttl: the %s ends at %s, earlier than %s, because it cannot outlive the %s", is_code ? "session" : "token",
		UTC_TEXT(end_ms), r->ttl_s != 0 ? "requested" : "by default",
		t->person[0] != '\0'
			? "sign-on that has created it; an operator can create a lasting one with `anantactl access create`"
			: "token or certificate that has created it");
	json_object_set_new(result, "warnings", json_pack("[o]", warning));
}

static json_t *make_with_secret(const struct access_request *r, const struct access_reply *reply)
{
	json_t *result = object_json_of_access(reply->tokens);
	if (r->is_dry_run)
		json_object_set_new(result, "dry_run", json_true());
	else
		json_object_set_new(result, access_kind_name(r->kind), json_string(r->secret));
	warn_of_short_life(r, reply->tokens, result);
	return result;
}

static int create_access(struct api_call *call, json_t *args, enum access_kind kind, json_t **ret_result)
{
	const bool is_read_only = json_get_flag(args, "read_only");
	struct access_request r = { .step = is_read_only ? ACCESS_CREATE_READ_ONLY : ACCESS_CREATE,
		                        .kind = kind,
		                        .is_dry_run = json_get_flag(args, "dry_run") };
	SCOPED(access_reply_fini) struct access_reply reply = {};
	TRY(check_nulls(call, args));
	TRY(read_holder(call, args, &r));
	TRY(edit_read_seconds(call, args, "ttl", 1, ACCESS_TTL_MAX_S, &r.ttl_s));
	TRY(access_client_create(call->client, &r, &reply, &call->err));
	*ret_result = make_with_secret(&r, &reply);
	return 0;
}

static int rotate_token(struct api_call *call, json_t *args, json_t **ret_result)
{
	struct access_request r = { .step = ACCESS_ROTATE, .is_dry_run = json_get_flag(args, "dry_run") };
	SCOPED(access_reply_fini) struct access_reply reply = {};
	TRY(read_id(call, args, r.id));
	TRY(edit_read_seconds(call, args, "ttl", 1, ACCESS_TTL_MAX_S, &r.ttl_s));
	TRY(edit_read_seconds(call, args, "overlap", 0, ACCESS_TTL_MAX_S, &r.overlap_s));
	TRY(access_client_rotate(call->client, &r, &reply, &call->err));
	*ret_result = make_with_secret(&r, &reply);
	return 0;
}

static int create_token(struct api_call *call, json_t *args, json_t **ret_result)
{
	call->is_created = !json_get_flag(args, "dry_run");
	return create_access(call, args, ACCESS_TOKEN, ret_result);
}

static int create_code(struct api_call *call, json_t *args, json_t **ret_result)
{
	return create_access(call, args, ACCESS_CODE, ret_result);
}

static int revoke_token(struct api_call *call, json_t *args, json_t **ret_result)
{
	struct access_request r = { .step = ACCESS_REVOKE, .is_dry_run = json_get_flag(args, "dry_run") };
	uint64_t version;
	TRY(read_id(call, args, r.id));
	TRY(access_client_change(call->client, &r, &version, &call->err));
	*ret_result = json_pack("{s:s, s:s, s:I, s:o*}", "id", r.id, "result", "revoked", "version", (json_int_t)version,
	                        "dry_run", r.is_dry_run ? json_true() : nullptr);
	return 0;
}

// ---- sessions ----

static json_t *make_session(const struct access_reply *reply)
{
	const struct access_token *t = reply->tokens;
	const uint64_t now_ms = clock_ms(CLOCK_REALTIME);
	const bool has_right = t->who.role == IDENTITY_TENANT ? (reply->verbs & GRANT_STATE_VERBS) > GRANT_READ
	                                                      : t->who.role != IDENTITY_VIEWER;
	json_t *tenants = json_array();
	json_t *verbs = json_array();
	for (uint32_t i = 0; i < reply->n_tenants; i++)
		json_array_append_new(tenants, json_string(reply->tenants[i].name));
	for (const struct field_word *verb = grant_verbs; verb->text != nullptr; verb++)
		if ((reply->verbs & verb->value) != 0)
			json_array_append_new(verbs, json_string(verb->text));
	json_t *session = object_json_of_access(t);
	json_object_update_new(session,
	                       json_pack("{s:I, s:o, s:o, s:b, s:s}", "expires_in",
	                                 (json_int_t)(t->expires_ms > now_ms ? (t->expires_ms - now_ms) / 1000 : 0),
	                                 "tenants", tenants, "verbs", verbs, "may_change", has_right && !t->is_read_only,
	                                 "sight", reply->sight));
	return session;
}

static int show_session(struct api_call *call, json_t *args, json_t **ret_result)
{
	SCOPED(access_reply_fini) struct access_reply reply = {};
	TRY(access_client_get(call->client, nullptr, &reply, &call->err));
	*ret_result = make_session(&reply);
	return 0;
}

static int create_session(struct api_call *call, json_t *args, json_t **ret_result)
{
	const char *link_code = json_string_value(json_object_get(args, "code"));
	const char *token = json_string_value(json_object_get(args, "token"));
	char secret[ACCESS_SECRET_BYTES];
	SCOPED(access_reply_fini) struct access_reply reply = {};
	if ((link_code == nullptr) == (token == nullptr))
		return api_refuse(call, "code: give either a code or a token");
	const int code =
		access_client_sign_in(call->client, token != nullptr ? token : link_code, secret, &reply, &call->err);
	if (code == ERR_UNAUTHENTICATED && link_code != nullptr)
		return error_set(&call->err, ERR_UNAUTHENTICATED,
		                 "the link has been used, has expired or is incomplete; `anantactl console` prints a new one");
	if (code != 0)
		return code;
	*ret_result = make_session(&reply);
	json_object_set_new(*ret_result, "token", json_string(secret));
	return 0;
}

static int end_session(struct api_call *call, json_t *args, json_t **ret_result)
{
	struct access_request r = { .step = ACCESS_REVOKE };
	SCOPED(access_reply_fini) struct access_reply reply = {};
	uint64_t version;
	TRY(access_client_get(call->client, nullptr, &reply, &call->err));
	const bool is_session = reply.tokens->kind == ACCESS_SESSION;
	memcpy(r.id, reply.tokens->id, sizeof r.id);
	if (is_session)
		TRY(access_client_change(call->client, &r, &version, &call->err));
	*ret_result = json_pack("{s:b}", "ended", is_session);
	return 0;
}

// ---- gateways ----

static int list_gateways(struct api_call *call, json_t *args, json_t **ret_result)
{
	SCOPED(access_reply_fini) struct access_reply reply = {};
	TRY(access_client_ask(call->client, &(struct access_request){ .step = ACCESS_GATEWAYS }, &reply, &call->err));
	json_t *items = json_array();
	for (uint32_t i = 0; i < reply.n_gateways; i++) {
		const struct http_gateway *g = &reply.gateways[i];
		json_array_append_new(items, json_pack("{s:s, s:s, s:s}", "name", g->name, "url", g->url, "state",
		                                       g->is_connected ? "connected" : "away"));
	}
	*ret_result = page_cut(items, args, "name");
	return 0;
}

// ---- rows ----

#define ARG_ID ARG("id", ARG_TEXT, IN_PATH, "The token's ID.")
#define ARGS_RIGHTS                                                                                                \
	ARG("role", ARG_WORD, IN_BODY, "The default is tenant if there is a tenant, and otherwise the caller's role.", \
	    .shape = ROLES),                                                                                           \
		ARG("tenant", ARG_TEXT, IN_BODY, "The holder gets the rights in the grant of tenant/NAME."),               \
		ARG("read_only", ARG_FLAG, IN_BODY, "The holder can change nothing. An operator's role becomes viewer.")

static const struct shape shapes[] = {
	{ "AccessToken",
	  "{id: string, name: string, kind: 'token'|'session'|'code', who: string (The identity whose rights it has.), "
	  "role: " ROLES ", tenant: string|null, creator: string, "
	  "parent: string|null (The ID of the token that created it.), created: time, expires: time, "
	  "person?: string (It came through sign-on. The name is encoded as ASCII.), "
	  "person_name?: string (The same name, as the person writes it.), "
	  "read_only: boolean, previous_secret_expires?: time (It has been rotated.)}",
	  "An access token, without its secret." },
	{ "Session",
	  "{...AccessToken, expires_in: integer (Seconds.), tenants: [string] (Those of the caller's grant.), "
	  "verbs: [string] (Those of a tenant's grant.), may_change: boolean, "
	  "sight: string (Equal for callers who see the same.), "
	  "sign_on?: {sign_out_url: string|null} (A sign-on proxy has named the caller of this request.)}",
	  "The caller's token and rights." },
	{ 0 },
};

static const struct operation operations[] = {
	{ "access.list", "GET", "/v1/tokens", "List tokens and sessions",
	  "Tenants and placers see those of their own identity.",
	  ARGUMENTS(ARG("name", ARG_TEXT, IN_QUERY, "Only those with this name."),
	            ARG("role", ARG_WORD, IN_QUERY, "Only those with this role.", .shape = ROLES),
	            ARG("tenant", ARG_TEXT, IN_QUERY, "Only those of this tenant."), ARGS_PAGE),
	  "Page<AccessToken>", .run = list_tokens },
	{ "access.create", "POST", "/v1/tokens", "Create a token",
	  "Only an operator can create a token with other rights than its own. The new token expires no later than the "
	  "caller's, and is revoked with it.",
	  ARGUMENTS(ARG("name", ARG_TEXT, IN_BODY, "Names the holder in the audit record.", .is_required = true),
	            ARGS_RIGHTS,
	            ARG("ttl", ARG_JSON, IN_BODY, "Its lifetime, in seconds or like 15m, 1h or 7d. The default is 30d.",
	                .shape = "string|integer"),
	            ARG_DRY_RUN),
	  "{...AccessToken, token?: string (The secret, which is shown only here.), dry_run?: boolean, " SHORT_LIFE "}",
	  .may_create = true, .run = create_token },
	{ "access.show", "GET", "/v1/tokens/{id}", "Show a token", nullptr, ARGUMENTS(ARG_ID), "AccessToken",
	  .run = show_token },
	{ "access.revoke", "DELETE", "/v1/tokens/{id}", "Revoke a token",
	  "This also ends all tokens and sessions that were created with it.", ARGUMENTS(ARG_ID, ARG_DRY_RUN),
	  "{id: string, result: 'revoked', version: integer, dry_run?: boolean}", .run = revoke_token },
	{ "access.rotate", "POST", "/v1/tokens/{id}/rotate", "Give a token a new secret",
	  "Only the token itself and its creator may rotate it. It keeps its ID and its rights, and the tokens and "
	  "sessions "
	  "that were created with it stay valid.",
	  ARGUMENTS(ARG_ID,
	            ARG("overlap", ARG_JSON, IN_BODY,
	                "How long the previous secret still works, in seconds or like 1h. By default it ends at once.",
	                .shape = "string|integer"),
	            ARG("ttl", ARG_JSON, IN_BODY,
	                "Extends the token's life to this long from now, but not beyond that of the caller or its parent.",
	                .shape = "string|integer"),
	            ARG_DRY_RUN),
	  "{...AccessToken, token?: string (The new secret, which is shown only here.), dry_run?: boolean, " SHORT_LIFE "}",
	  .run = rotate_token },
	{ "code.create", "POST", "/v1/codes", "Create a sign-in code",
	  "The link /#code=CODE signs in to the console once, within 10 minutes. The rules of tokens apply.",
	  ARGUMENTS(
		  ARG("name", ARG_TEXT, IN_BODY, "Names the holder in the audit record. The default is the caller's name."),
		  ARGS_RIGHTS,
		  ARG("ttl", ARG_JSON, IN_BODY, "The session's lifetime, in seconds or like 7d. The default is 12h.",
	          .shape = "string|integer"),
		  ARG_DRY_RUN),
	  "{...AccessToken, code?: string, dry_run?: boolean, " SHORT_LIFE "}", .run = create_code },
	{ "session.create", "POST", "/v1/session", "Sign in",
	  "Exchanges a code or a token for a session, whose secret the gateway puts into a cookie.",
	  ARGUMENTS(ARG("code", ARG_TEXT, IN_BODY, "The code of a link from `anantactl console`."),
	            ARG("token", ARG_TEXT, IN_BODY, "An access token, instead of a code.")),
	  "Session", .needs_no_token = true, .run = create_session },
	{ "session.show", "GET", "/v1/session", "Show the caller", nullptr, nullptr, "Session", .run = show_session },
	{ "session.end", "DELETE", "/v1/session", "Sign out",
	  "Revokes the caller's session. A token that is not a session stays valid. Under sign-on, it ends the person's "
	  "event streams.",
	  nullptr, "{ended: boolean}", .run = end_session },
	{ "gateway.list", "GET", "/v1/gateways", "List the gateways", nullptr, ARGUMENTS(ARGS_PAGE),
	  "Page<{name: string, url: string, state: 'connected'|'away'}>", .is_shared = true, .run = list_gateways },
	{ 0 },
};

const struct api_area access_area = { .title = "Access",
	                                  .text = "Tokens, sessions of the console, and gateways.",
	                                  .operations = operations,
	                                  .shapes = shapes };
