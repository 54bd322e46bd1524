// The grants of tenants, placers and hosts.
#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/model/value_text.h"
#include "manager/clients/api/base/page.h"
#include "manager/clients/api/facts/host_nodes.h"
#include "manager/clients/api/plan/body.h"
#include "manager/clients/api/plan/grant_edit.h"
#include "manager/clients/api/plan/plan.h"
#include "manager/audit/object_json.h"

struct target {
	struct identity who;
	struct object_key tagged; // the object whose ETag covers the grant: for an agent, that is its host
	const struct grant *grant; // in call->state; NULL: there is none
};

static int fetch_grant(struct api_call *call, const json_t *args, struct target *t)
{
	char who[2 * ARG_TEXT_MAX];
	text_format(who, sizeof who, "%s/%s", json_get_text(args, "role"), json_get_text(args, "name"));
	if (identity_parse(who, &t->who, &call->err) != 0)
		return api_bad_request(call);
	t->tagged = object_key_of_identity(OBJECT_GRANT, &t->who);
	TRY(api_query(call, query_addr(OBJECT_GRANT, QUERY_KEY, &t->tagged.addr, 0)));
	if (t->who.role == IDENTITY_AGENT) {
		t->tagged = object_key_of_name(OBJECT_HOST, t->who.name);
		TRY(api_query_more(call, query_name(OBJECT_HOST, QUERY_KEY, t->who.name, 0)));
	}
	t->grant = store_lookup_grant(&call->state, &t->who);
	return 0;
}

// ---- reading ----

static int compare_grants(const void *a, const void *b)
{
	const struct identity *x = &(*(const struct grant *const *)a)->who;
	const struct identity *y = &(*(const struct grant *const *)b)->who;
	return x->role != y->role ? (int)x->role - (int)y->role : strcmp(x->name, y->name);
}

static int list_grants(struct api_call *call, json_t *args, json_t **ret_result)
{
	char next[NAME_BYTES];
	TRY(page_query(call, args, query_all(OBJECT_GRANT, 0), next));
	const uint32_t n = call->state.grants.n;
	SCOPED_MEMORY const void **grants = memory_array(n, sizeof *grants);
	if (grants == nullptr)
		return error_set(&call->err, ERR_NO_MEMORY, "out of memory");
	for (uint32_t i = 0; i < n; i++)
		grants[i] = store_at(&call->state.grants, i);
	qsort(grants, n, sizeof *grants, compare_grants);
	json_t *items = json_array();
	for (uint32_t i = 0; i < n; i++)
		json_array_append_new(items, object_json_of_grant(grants[i]));
	*ret_result = page_make(items, next);
	return 0;
}

static int show_grant(struct api_call *call, json_t *args, json_t **ret_result)
{
	struct target t = {};
	TRY(fetch_grant(call, args, &t));
	if (t.grant == nullptr)
		return error_set(&call->err, ERR_NOT_FOUND, "grant: %s has none", IDENTITY_TEXT(&t.who));
	edit_set_etag(call, t.tagged);
	*ret_result = object_json_of_grant(t.grant);
	return 0;
}

// ---- changes ----

// Returns the warnings about the change, or nullptr if there are none. `after` is null for a deletion.
static json_t *make_warnings(const struct store *state, const struct target *t, const struct grant *after)
{
	struct lost_protections lost;
	protections_compare_grants(t->grant, after, &lost);
	if (lost.n > 0)
		return plan_add_lost(json_array(), &lost);
	if (after != nullptr && t->who.role == IDENTITY_AGENT && !store_enforces_ownership(state))
		return json_pack("[s]", NODES_OWNERSHIP_IS_OPEN);
	return nullptr;
}

static int submit_grant(struct api_call *call, const json_t *args, const struct target *t, struct change *c,
                        json_t **ret_result)
{
	struct submission s = { .changes = { 1, 1, c } };
	TRY(edit_submit(call, args, t->tagged, &s));
	*ret_result = submission_result(&s, c->is_delete ? "deleted" : "set",
	                                json_pack("{s:s, s:o*}", "grant", IDENTITY_TEXT(&t->who), "warnings",
	                                          make_warnings(&call->state, t, c->is_delete ? nullptr : c->grant)));
	if (t->grant != nullptr && !c->is_delete)
		body_warn_of_losses("the grant", object_json_of_grant(t->grant), object_json_of_grant(c->grant), *ret_result);
	return 0;
}

// The body may be a result of "grant.show". A null list would become the default, which may allow more than a
// script with an unset variable intends.
static int check_body(struct api_call *call, const json_t *args, const struct target *t)
{
	static const char *const lists[] = { "tenants", "prefixes", "vip_prefixes", "verbs" };
	char who[IDENTITY_TEXT_BYTES];
	for (size_t i = 0; i < countof(lists); i++)
		if (json_is_null(json_object_get(args, lists[i])))
			return api_refuse(call, "%s: is null; give a list, or leave the field out", lists[i]);
	identity_format(&t->who, who);
	if (json_given(args, "who") != nullptr && strcmp(json_get_text(args, "who"), who) != 0)
		return api_refuse(call, "who: must be %s, as in the path", who);
	return 0;
}

// Refuses a replacement that would lift a placer's restriction by omitting it.
static int check_omissions(struct api_call *call, const json_t *args, const struct target *t, const struct grant *after)
{
	SCOPED(change_fini) struct change named = {};
	struct lost_protections lost;
	if (t->who.role != IDENTITY_PLACER)
		return 0;
	TRY(grant_edit_read(call, args, &t->who, t->grant, &named));
	protections_compare_grants(named.grant, after, &lost);
	return lost.n == 0 ? 0 : api_refuse(call, "%s if the list is omitted; repeat it, or give []", lost.items[0]);
}

static int write_grant(struct api_call *call, json_t *args, bool keeps_omitted, json_t **ret_result)
{
	struct target t = {};
	SCOPED(change_fini) struct change c = {};
	TRY(fetch_grant(call, args, &t));
	TRY(check_body(call, args, &t));
	call->is_created = t.grant == nullptr;
	const int code = grant_edit_read(call, args, &t.who, keeps_omitted ? t.grant : nullptr, &c);
	// The model's sentences name the options of anantactl.
	if (strcmp(call->err.field, "vip-prefixes") == 0)
		error_rename_field(&call->err, "vip_prefixes");
	if (strcmp(call->err.field, "max-dips") == 0)
		error_rename_field(&call->err, "max_dips");
	if (code != 0)
		return code;
	TRY(check_omissions(call, args, &t, c.grant));
	return submit_grant(call, args, &t, &c, ret_result);
}

static int attempt_put(struct api_call *call, json_t *args, json_t **ret_result)
{
	return write_grant(call, args, false, ret_result);
}

static int attempt_set(struct api_call *call, json_t *args, json_t **ret_result)
{
	return write_grant(call, args, true, ret_result);
}

static int attempt_delete(struct api_call *call, json_t *args, json_t **ret_result)
{
	struct target t = {};
	TRY(fetch_grant(call, args, &t));
	struct change c = { .key = object_key_of_identity(OBJECT_GRANT, &t.who), .is_delete = true };
	return submit_grant(call, args, &t, &c, ret_result);
}

static int put_grant(struct api_call *call, json_t *args, json_t **ret_result)
{
	return edit_run(call, args, attempt_put, ret_result);
}

static int set_grant(struct api_call *call, json_t *args, json_t **ret_result)
{
	return edit_run(call, args, attempt_set, ret_result);
}

static int delete_grant(struct api_call *call, json_t *args, json_t **ret_result)
{
	return edit_run(call, args, attempt_delete, ret_result);
}

// ---- rows ----

#define ARGS_WHO                                                        \
	ARG("role", ARG_TEXT, IN_PATH, "One of tenant, placer and agent."), \
		ARG("name", ARG_TEXT, IN_PATH, "The name in the holder's certificate or token.")
#define ARG_LIST(name, text) ARG(name, ARG_JSON, IN_BODY, text, .shape = "[string]")
#define ARGS_GRANT                                                                                             \
	ARGS_WHO, ARG_LIST("tenants", "The tenants that it acts for, or *. A new tenant acts for its own name."),  \
		ARG_LIST("prefixes", "The DIPs that it may use, beside those of its tenants."),                        \
		ARG_LIST("vip_prefixes", "The VIPs that a tenant may create, beside those of its pools."),             \
		ARG_LIST("verbs", "A tenant's rights. The default is read, apply, delete, drain and groups."),         \
		ARG("max_dips", ARG_NUMBER, IN_BODY, "The most DIPs that an agent may attach. 0 means no limit.",      \
	        .most = UINT32_MAX),                                                                               \
		ARG("who", ARG_TEXT, IN_BODY, "If it is given, it must repeat the path's ROLE/NAME."), ARG_IF_VERSION, \
		ARG_DRY_RUN

static const struct operation operations[] = {
	{ "grant.list", "GET", "/v1/grants", "List the grants", "A tenant or a placer sees its own.", ARGUMENTS(ARGS_PAGE),
	  "Page<Grant>", .run = list_grants },
	{ "grant.show", "GET", "/v1/grants/{role}/{name}", "Show a grant", nullptr, ARGUMENTS(ARGS_WHO), "Grant",
	  .has_etag = true, .run = show_grant },
	{ "grant.put", "PUT", "/v1/grants/{role}/{name}", "Create or replace a grant", nullptr, ARGUMENTS(ARGS_GRANT),
	  "GrantChange", .may_create = true, .run = put_grant },
	{ "grant.set", "PATCH", "/v1/grants/{role}/{name}", "Create a grant, or change some of its fields", nullptr,
	  ARGUMENTS(ARGS_GRANT), "GrantChange", .may_create = true, .run = set_grant },
	{ "grant.delete", "DELETE", "/v1/grants/{role}/{name}", "Delete a grant",
	  "This revokes the holder's access tokens. It also lifts the restriction on a placer's certificate.",
	  ARGUMENTS(ARGS_WHO, ARG_IF_VERSION, ARG_DRY_RUN), "GrantChange", .run = delete_grant },
	{ 0 },
};

static const struct shape shapes[] = {
	{ "Grant",
	  "{who: string (ROLE/NAME), tenants: [string], prefixes: [string], vip_prefixes: [string], verbs: [string], "
	  "max_dips: integer|null}",
	  "The rights of a tenant, a placer or a host." },
	{ "GrantChange", "{grant: string (ROLE/NAME), ...Change, warnings?: [string]}",
	  "The outcome of a grant's change." },
	{ 0 },
};

const struct api_area grants_area = {
	.title = "Grants", .text = "The rights of tenants, placers and hosts.", .operations = operations, .shapes = shapes
};
