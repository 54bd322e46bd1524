#include "manager/clients/api/access/join_tokens.h"

#include <string.h>

#include "common/base/scope.h"
#include "manager/clients/api/base/page.h"
#include "manager/clients/api/plan/edit.h"
#include "manager/audit/object_json.h"
#include "manager/clients/rpc/leader_time.h"
#include "manager/core/joining/token_rules.h"

enum { DEFAULT_TTL_S = 3600, DEFAULT_USES = 1 };

// ---- creating ----

static int read_roles(const json_t *args, struct token *t, struct error *err)
{
	const json_t *roles = json_given(args, "roles");
	const char *tenant = json_get_text(args, "tenant");
	if (json_given(args, "tenant") != nullptr && token_check_tenant(tenant, err) != 0)
		return error_prefix(err, "tenant: ");
	text_copy(t->tenant, sizeof t->tenant, tenant);
	if (roles == nullptr) {
		t->roles = tenant[0] != '\0' ? 1u << JOIN_AGENT : 0; // 0: the leader chooses
		return 0;
	}
	if (edit_check_words(args, "roles", err) != 0)
		return ERR_INVALID;
	for (size_t i = 0; i < json_array_size(roles); i++) {
		const char *word = json_string_value(json_array_get(roles, i));
		uint32_t role = JOIN_AS_TENANT;
		if (strcmp(word, "tenant") != 0 && join_roles_parse(word, &role, err) != 0)
			return error_prefix(err, "roles: ");
		t->roles |= role;
	}
	return token_rules_check_roles(t, err);
}

static int read_prefixes(const json_t *args, struct token *t, struct error *err)
{
	const json_t *list = json_given(args, "prefixes");
	if (edit_check_words(args, "prefixes", err) != 0)
		return ERR_INVALID;
	for (size_t i = 0; i < json_array_size(list); i++)
		if (join_prefixes_parse(json_string_value(json_array_get(list, i)), t->prefixes, &t->n_prefixes, err) != 0)
			return error_prefix(err, "prefixes: ");
	return 0;
}

int join_tokens_read(struct api_call *call, json_t *args, struct token *ret_token)
{
	*ret_token = (struct token){ .ttl_s = DEFAULT_TTL_S, .max_uses = DEFAULT_USES };
	if (json_given(args, "uses") != nullptr)
		ret_token->max_uses = (uint32_t)json_get_number(args, "uses");
	if (read_roles(args, ret_token, &call->err) != 0 || read_prefixes(args, ret_token, &call->err) != 0)
		return api_bad_request(call);
	return edit_read_seconds(call, args, "ttl", 1, TOKEN_TTL_MAX_S, &ret_token->ttl_s);
}

// Chooses the leader because it is known to run. The leader's own entry gives the address at which other machines reach
// it.
int join_tokens_find_leader_api(struct client *c, char *ret_api, struct error *err)
{
	SCOPED(store_fini) struct store state = {};
	struct message reply;
	TRY(client_query(c, query_all(OBJECT_MANAGER, 0), &state, err));
	TRY(client_request(c, &(struct message){ .type = MESSAGE_CLUSTER_REQUEST }, MESSAGE_CLUSTER_REPLY, &reply, err));
	const struct manager_info *leader = store_lookup_manager(&state, reply.cluster.id);
	text_copy(ret_api, ENDPOINT_TEXT_BYTES, leader != nullptr ? leader->api : client_config_of(c)->managers[0]);
	return 0;
}

int join_tokens_draw(struct token *t, struct token_text *ret_text, struct error *err)
{
	TRY(token_text_draw(ret_text, err));
	memcpy(t->id, ret_text->id, sizeof t->id);
	token_secret_hash(ret_text->secret, t->hash);
	return 0;
}

int join_tokens_complete(struct client *c, struct token *t, struct token_text *text, struct error *err)
{
	SCOPED(store_fini) struct store state = {};
	TRY(client_query(c, query_name(OBJECT_TOKEN, QUERY_KEY, t->id, 0), &state, err));
	const struct token *stored = token_lookup(&state, t->id);
	if (stored == nullptr)
		return error_set(err, ERR_NOT_FOUND, "token %s has expired already; give a longer lifetime", t->id);
	*t = *stored;
	t->unknown = (struct unknown_fields){}; // the state owns the unknown fields
	memcpy(text->pin, stored->pin, sizeof text->pin);
	return 0;
}

json_t *join_tokens_make_invitation(const struct token *t, const struct token_text *text, const char *manager)
{
	char secret[TOKEN_TEXT_BYTES];
	const char *quote = manager[0] == '[' ? "'" : ""; // a shell would expand the brackets
	json_t *invitation = object_json_of_token(t);
	token_text_format(text, secret);
	json_object_update_new(invitation, json_pack("{s:s, s:s}", "token", secret, "manager", manager));
	if (t->roles != JOIN_AS_TENANT)
		json_object_set_new(invitation, "command",
		                    json_sprintf("anantactl join %s%s%s --token %s", quote, manager, quote, secret));
	return invitation;
}

static int create_token(struct api_call *call, json_t *args, json_t **ret_result)
{
	char manager[ENDPOINT_TEXT_BYTES];
	struct token t;
	struct token_text text;
	TRY(join_tokens_read(call, args, &t));
	TRY(join_tokens_find_leader_api(call->client, manager, &call->err));
	TRY(join_tokens_draw(&t, &text, &call->err));
	struct change put = { .key = object_key_of(OBJECT_TOKEN, &t), .token = &t };
	struct submission s = { .changes = { 1, 1, &put } };
	TRY(api_submit(call, args, &s));
	if (s.terms.is_dry_run) {
		*ret_result = submission_result(&s, "created", json_object());
		return 0;
	}
	const uint32_t wanted_s = t.ttl_s;
	TRY(join_tokens_complete(call->client, &t, &text, &call->err));
	*ret_result = join_tokens_make_invitation(&t, &text, manager);
	if (t.ttl_s < wanted_s)
		json_object_set_new(*ret_result, "warnings",
		                    json_pack("[s]",
		                              "ttl: the join token ends earlier than requested, because it cannot outlive "
		                              "the access token that has created it"));
	json_object_set_new(*ret_result, "schema", schema_step_make(&s.schema));
	call->is_created = true;
	return 0;
}

// ---- listing and revoking ----

// The state must have the revocations of the token's creator and tenant.
static json_t *make_token(const struct store *state, struct token t, uint64_t now_ms)
{
	t.is_revoked = token_is_revoked(state, &t);
	json_t *item = object_json_of_token(&t);
	json_object_set_new(item, "state", json_string(token_state_name(&t, now_ms)));
	return item;
}

static int list_tokens(struct api_call *call, json_t *args, json_t **ret_result)
{
	TRY(api_query(call, query_all(OBJECT_TOKEN, 0)));
	TRY(api_query_more(call, query_all(OBJECT_STANDING, 0)));
	struct leader_time now;
	TRY(leader_time_fetch(call->client, &now, &call->err));
	json_t *items = json_array();
	for (uint32_t i = 0; i < call->state.tokens.n; i++) {
		const struct token *t = store_at(&call->state.tokens, i);
		json_array_append_new(items, make_token(&call->state, *t, now.state_ms));
	}
	*ret_result = page_cut(items, args, "id");
	return 0;
}

// The text may be a secret, so the error does not quote it.
static int read_id(struct api_call *call, const json_t *args, char ret_id[TOKEN_ID_BYTES])
{
	const char *id = json_get_text(args, "id");
	if (token_is_hex(id, TOKEN_ID_BYTES) && text_copy(ret_id, TOKEN_ID_BYTES, id))
		return 0;
	return api_refuse(call, "id: must be the %d hex digits of a join token's ID", TOKEN_ID_BYTES - 1);
}

static int show_token(struct api_call *call, json_t *args, json_t **ret_result)
{
	char id[TOKEN_ID_BYTES] = "";
	TRY(read_id(call, args, id));
	TRY(api_query(call, query_name(OBJECT_TOKEN, QUERY_KEY, id, 0)));
	TRY(api_query_more(call, query_all(OBJECT_STANDING, 0)));
	const struct token *t = token_lookup(&call->state, id);
	if (t == nullptr)
		return error_set(&call->err, ERR_NOT_FOUND, "there is no token %s", id);
	struct leader_time now;
	TRY(leader_time_fetch(call->client, &now, &call->err));
	*ret_result = make_token(&call->state, *t, now.state_ms);
	return 0;
}

static int revoke_token(struct api_call *call, json_t *args, json_t **ret_result)
{
	struct token t = { .is_revoked = true };
	TRY(read_id(call, args, t.id));
	struct change put = { .key = object_key_of(OBJECT_TOKEN, &t), .token = &t };
	struct submission s = { .changes = { 1, 1, &put } };
	TRY(api_submit(call, args, &s));
	*ret_result = submission_result(&s, "revoked", json_pack("{s:s}", "token", t.id));
	return 0;
}

// ---- rows ----

#define ARG_ID ARG("id", ARG_TEXT, IN_PATH, "The join token's ID.")

static const struct operation operations[] = {
	{ "token.list", "GET", "/v1/join-tokens", "List the join tokens", "Only operators and viewers see them.",
	  ARGUMENTS(ARGS_PAGE), "Page<{...JoinToken, state: JoinTokenState}>", .run = list_tokens },
	{ "token.create", "POST", "/v1/join-tokens", "Create a join token",
	  "An operator's access token can create only join tokens with a tenant. They expire no later than that access "
	  "token, and are revoked with it. A token for the site's own servers takes a certificate.",
	  ARGUMENTS(ARG("tenant", ARG_TEXT, IN_BODY, "The tenant that owns what joins."),
	            ARG("roles", ARG_JSON, IN_BODY,
	                "With a tenant: agent, which is the default, or tenant for the certificate tenant/NAME.",
	                .shape = "[string]"),
	            ARG("ttl", ARG_JSON, IN_BODY, "Its lifetime, in seconds or like 15m or 7d. The default is 1h.",
	                .shape = "string|integer"),
	            ARG("uses", ARG_NUMBER, IN_BODY, "How many machines may join. The default is 1.", .least = 1,
	                .most = LIMIT_TOKEN_USES),
	            ARG("prefixes", ARG_JSON, IN_BODY, "Without a tenant: hosts may join with parts of these prefixes.",
	                .shape = "[string]"),
	            ARG_DRY_RUN),
	  "Invitation|Change", .may_create = true, .run = create_token },
	{ "token.show", "GET", "/v1/join-tokens/{id}", "Show a join token", nullptr, ARGUMENTS(ARG_ID),
	  "{...JoinToken, state: JoinTokenState}", .run = show_token },
	{ "token.revoke", "DELETE", "/v1/join-tokens/{id}", "Revoke a join token", "Machines that have joined stay.",
	  ARGUMENTS(ARG_ID, ARG_DRY_RUN), "{token: string (Its ID.), ...Change}", .run = revoke_token },
	{ 0 },
};

static const struct shape shapes[] = {
	{ "JoinToken",
	  "{id: string, roles: [string], used: integer, uses: integer, expires: time, revoked: boolean, creator: string, "
	  "prefixes?: [string] (Hosts may join with parts of these.), "
	  "tenant?: string, replaces?: string (A lost server.), parent?: string (The access token that created it.)}",
	  "A join token, without its secret." },
	{ "JoinTokenState", "'active'|'used'|'expired'|'revoked'", "Only an active token admits machines." },
	{ "Invitation",
	  "{...JoinToken, token: string (The secret, which is shown only here.), manager: string, "
	  "command?: string (Run it on the machine that joins.), schema?: SchemaStep, "
	  "warnings?: [string] (It ends earlier than requested.)}",
	  "A new join token. A dry run returns a Change instead." },
	{ 0 },
};

const struct api_area join_tokens_area = { .title = "Join tokens",
	                                       .text = "Tokens with which machines join the site.",
	                                       .operations = operations,
	                                       .shapes = shapes };
