#include "manager/clients/api/pools/pools.h"

#include <string.h>

#include "common/base/scope.h"
#include "common/io/json/fields_json.h"
#include "manager/clients/api/base/server_names.h"
#include "manager/clients/api/plan/edit.h"
#include "manager/clients/api/base/page.h"
#include "manager/clients/api/plan/body.h"
#include "manager/clients/api/plan/pool_effects.h"
#include "manager/clients/documents/pool_json.h"
#include "manager/audit/object_json.h"
#include "manager/core/queries/query_filter.h"

static int locate_pool(struct api_call *call, const json_t *args, struct document_place *ret_place)
{
	const char *name = json_get_text(args, "name");
	if (!text_is_name(name))
		return api_refuse(call, "name: must be 1 to 63 characters from A-Z a-z 0-9 . _ -");
	ret_place->key = object_key_of_name(OBJECT_POOL, name);
	text_copy(ret_place->name, sizeof ret_place->name, name);
	return 0;
}

// Fetches the named pool into call->state. Returns null if there is no such pool, or after a failure, which sets
// call->err.
static const struct pool *get_pool(struct api_call *call, const json_t *args, bool must_exist)
{
	const char *name = json_get_text(args, "name");
	if (locate_pool(call, args, &(struct document_place){}) != 0 ||
	    api_query(call, query_name(OBJECT_POOL, QUERY_KEY, name, 0)) != 0)
		return nullptr;
	const struct pool *pool = store_lookup_pool(&call->state, name);
	if (pool == nullptr && must_exist)
		error_set(&call->err, ERR_NOT_FOUND, "pool: there is no pool \"%s\"; see `anantactl pool list`", name);
	return pool;
}

// ---- reading ----

static json_t *make_pool(const struct pool *pool)
{
	json_t *document = object_json_of_pool(pool);
	json_t *usage = json_array();
	for (int i = 0; i < 2; i++) {
		const struct pool_usage *u = &pool->usage[i];
		if (u->n_addrs > 0)
			json_array_append_new(usage, json_pack("{s:s, s:I, s:I, s:I, s:I, s:o}", "family", i == 0 ? "ipv4" : "ipv6",
			                                       "size", (json_int_t)u->n_addrs, "used", (json_int_t)u->n_used,
			                                       "resting", (json_int_t)u->n_resting, "free", (json_int_t)u->n_free,
			                                       "next_free", json_from_time(u->next_free_ms)));
	}
	json_object_set_new(document, "usage", usage);
	return document;
}

static bool pool_has_text(const struct pool *pool, const struct query_matcher *m)
{
	for (uint32_t i = 0; i < pool->n_ranges; i++)
		if (query_matcher_has_range(m, pool->ranges[i]))
			return true;
	return query_text_is_in(m->filter->text, pool->name);
}

int pools_list(struct api_call *call, json_t *args, json_t **ret_result)
{
	struct query_filter filter = {};
	struct query_matcher m;
	query_filter_set_text(filter.text, sizeof filter.text, json_get_text(args, "q"));
	TRY(query_matcher_init(&m, &filter, &call->err));
	TRY(api_query(call, query_all(OBJECT_POOL, 0)));
	json_t *pools = json_array();
	for (uint32_t i = 0; i < call->state.pools.n; i++)
		if (pool_has_text(store_at(&call->state.pools, i), &m))
			json_array_append_new(pools, make_pool(store_at(&call->state.pools, i)));
	*ret_result = page_cut(pools, args, "pool");
	return 0;
}

int pools_show(struct api_call *call, json_t *args, json_t **ret_result)
{
	const struct pool *pool = get_pool(call, args, true);
	if (pool == nullptr)
		return call->err.code;
	edit_set_etag(call, object_key_of(OBJECT_POOL, pool));
	*ret_result = make_pool(pool);
	return 0;
}

// Returns the row of one address of a pool. `until_ms` is the end of its hold-down, or 0 if a VIP uses it.
static json_t *make_holder(const struct ip_addr *addr, const char *tenant, const char *name, uint64_t until_ms)
{
	return json_pack("{s:o, s:s, s:s, s:s, s:o}", "address", json_from_addr(addr), "tenant", tenant, "name", name,
	                 "state", until_ms == 0 ? "used" : "resting", "until", json_from_time(until_ms));
}

// Lists the addresses that are in use or in hold-down. `usage` comes from the leader, whose clock decides which
// hold-downs are over.
static json_t *make_holders(const struct store *state, const struct pool_usage usage[2])
{
	json_t *rows = json_array();
	for (uint32_t i = 0; i < state->vips.n; i++) {
		const struct vip_config *vip = store_vip(state, i);
		json_array_append_new(rows, make_holder(&vip->vip, vip->tenant, vip->name, 0));
	}
	for (uint32_t i = 0; i < state->rests.n; i++) {
		const struct pool_rest *rest = store_at(&state->rests, i);
		const struct pool_usage *u = &usage[!ip_addr_is_v4(&rest->addr)];
		if (u->n_resting > 0 && rest->until_ms >= u->next_free_ms)
			json_array_append_new(rows, make_holder(&rest->addr, rest->tenant, rest->name, rest->until_ms));
	}
	return rows;
}

int pools_list_holders(struct api_call *call, json_t *args, json_t **ret_result)
{
	char next[NAME_BYTES];
	const enum object_kind kind = strcmp(json_get_text(args, "state"), "resting") == 0 ? OBJECT_REST : OBJECT_VIP;
	const struct pool *pool = get_pool(call, args, true);
	if (pool == nullptr)
		return call->err.code;
	const struct pool_usage usage[2] = { pool->usage[0], pool->usage[1] }; // the next query frees the pool
	TRY(page_query(call, args, query_name(kind, QUERY_POOL, pool->name, 0), next));
	*ret_result = page_make(make_holders(&call->state, usage), next);
	return 0;
}

// ---- changes ----

// Adds the plan of a dry run to the result, and the plan's warnings in any case.
static void add_effects(struct api_call *call, const struct submission *s, json_t *effects, json_t *result)
{
	body_add_warnings(result, json_object_get(effects, "warnings"));
	if (!s->terms.is_dry_run)
		return;
	json_t *plan = json_pack("{s:I, s:i, s:i, s:i, s:i, s:[]}", "version", (json_int_t)s->version, "create", 0,
	                         "change", 0, "delete", 0, "unchanged", (int)s->is_unchanged, "vips");
	if (!s->is_unchanged)
		json_object_update_new(plan, json_pack("{s:i, s:[O]}", json_get_text(effects, "action"), 1, "pools", effects));
	json_object_set_new(result, "plan", plan);
}

// Submits a change of a pool. Its effects are found first, while the pool still has all its VIPs.
static int submit_pool(struct api_call *call, const json_t *args, struct change *change, const char *what,
                       json_t **ret_result)
{
	struct submission s = { .changes = { 1, 1, change } };
	json_auto_t *effects = pool_effects_plan(call->client, store_lookup(&call->state, &change->key),
	                                         change->is_delete ? nullptr : change->pool);
	TRY(edit_submit(call, args, change->key, &s));
	*ret_result = submission_result(&s, what, json_pack("{s:s}", "pool", change->key.name));
	add_effects(call, &s, effects, *ret_result);
	return 0;
}

// Stores the pool, and sets the ETag. A repeated change succeeds whatever "if_version" says.
static int send_pool(struct api_call *call, json_t *args, const struct pool *old, struct change *put,
                     json_t **ret_result)
{
	json_auto_t *terms = json_copy(args);
	if (terms == nullptr)
		return error_set(&call->err, ERR_NO_MEMORY, "out of memory");
	if (pool_json_equal(put->pool, old))
		json_object_del(terms, "if_version");
	put->pool->revision = 0; // the ETag guards the change
	TRY(submit_pool(call, terms, put, old == nullptr ? "created" : "changed", ret_result));
	if (json_get_flag(args, "dry_run"))
		return 0;
	call->is_created = old == nullptr;
	if (store_apply(&call->state, put) == 0)
		edit_set_etag(call, put->key);
	return 0;
}

static void warn_of_replaced_lists(const struct pool *old, const struct pool *pool, json_t *warnings)
{
	json_t *before = object_json_of_pool(old);
	json_auto_t *result = json_pack("{s:O}", "warnings", warnings);
	json_object_del(before, "announce"); // the plan says what that loses
	body_warn_of_losses("the pool", before, object_json_of_pool(pool), result);
}

static json_t *make_warnings(const struct pool *old, const struct pool *pool, const json_t *document)
{
	json_t *warnings = json_array();
	if (old != nullptr) {
		json_auto_t *before = object_json_of_pool(old);
		json_auto_t *after = object_json_of_pool(pool);
		body_warn_of_omissions("the pool", before, after, document, warnings);
	}
	fields_json_warn(&pool_announce_record, document, "", warnings);
	return warnings;
}

static int change_pool(struct api_call *call, json_t *args, bool keeps_fields, json_t **ret_result)
{
	const struct pool *old = get_pool(call, args, keeps_fields);
	if (call->err.code != 0)
		return call->err.code;
	struct pool fresh = { .rest_s = POOL_REST_DEFAULT_S };
	text_copy(fresh.name, sizeof fresh.name, json_get_text(args, "name"));
	SCOPED(change_fini)
	struct change put = { .key = object_key_of_name(OBJECT_POOL, fresh.name),
		                  .pool = fields_clone(&pool_record, keeps_fields ? old : &fresh, sizeof fresh) };
	if (put.pool == nullptr)
		return error_set(&call->err, ERR_NO_MEMORY, "out of memory");
	json_t *document = json_object_get(args, "document");
	if (pool_json_merge(document, "", put.pool, &call->err) != 0)
		return api_bad_request(call);
	TRY(server_names_resolve_pool(call->client, put.pool, &call->err));
	json_auto_t *warnings = make_warnings(old, put.pool, document);
	if (keeps_fields)
		warn_of_replaced_lists(old, put.pool, warnings);
	TRY(send_pool(call, args, old, &put, ret_result));
	body_add_warnings(*ret_result, warnings);
	return 0;
}

static int try_put(struct api_call *call, json_t *args, json_t **ret_result)
{
	return change_pool(call, args, false, ret_result);
}

static int try_set(struct api_call *call, json_t *args, json_t **ret_result)
{
	return change_pool(call, args, true, ret_result);
}

static int try_delete(struct api_call *call, json_t *args, json_t **ret_result)
{
	const struct pool *old = get_pool(call, args, true);
	if (old == nullptr)
		return call->err.code;
	return submit_pool(call, args,
	                   &(struct change){ .key = object_key_of_name(OBJECT_POOL, old->name), .is_delete = true },
	                   "deleted", ret_result);
}

int pools_put(struct api_call *call, json_t *args, json_t **ret_result)
{
	return edit_run(call, args, try_put, ret_result);
}

int pools_set(struct api_call *call, json_t *args, json_t **ret_result)
{
	return edit_run(call, args, try_set, ret_result);
}

int pools_delete(struct api_call *call, json_t *args, json_t **ret_result)
{
	return edit_run(call, args, try_delete, ret_result);
}

static json_t *make_document(struct api_call *call, const void *pool)
{
	return object_json_of_pool(pool);
}

// Turns a bare word such as "bgp" into an advertisement without details.
static json_t *make_advertisement(const char *field, const json_t *present, const char *text, struct error *err)
{
	return json_pack("{s:s}", "by", text);
}

const struct document_kind pool_documents = {
	OBJECT_POOL, locate_pool, pools_show, pools_put, make_document, make_advertisement, nullptr,
};
