#include "manager/clients/api/vips/changes/transactions.h"

#include <stdcountof.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "manager/clients/api/vips/changes/apply.h"
#include "manager/clients/api/names/vip_find.h"
#include "manager/clients/api/plan/body.h"
#include "manager/clients/api/plan/submit.h"
#include "manager/clients/rpc/network_cache.h"
#include "manager/clients/rpc/transaction.h"
#include "manager/clients/documents/group_json.h"
#include "manager/clients/documents/network_json.h"

#define ATTEMPTS_MAX 8

enum list { VIPS, GROUPS, NETWORKS, LISTS };

struct transaction {
	struct api_call *call;
	json_t *args;
	struct config_set set;
	struct apply_request request;
	struct addr_list deleted[LISTS]; // in the order of the body
};

static const char *const list_names[LISTS] = { "vips", "groups", "networks" };

// ---- the body ----

static int find_id(struct api_call *call, enum list kind, const char *text, struct ip_addr *ret_id)
{
	struct network_name network;
	struct member_name member;
	if (kind == VIPS && member_name_parse(text, &member))
		return network_cache_resolve(call->client, &member, ret_id, &call->err);
	if (kind == VIPS)
		return vip_find_addr(call, text, ret_id);
	if (kind == GROUPS)
		return group_json_parse_name(text, ret_id, &call->err);
	TRY(network_json_parse_full_name(text, &network, &call->err));
	*ret_id = network_id(network.tenant, network.name);
	return 0;
}

// Finds the ID of the object that `text` names. If the name is at fault, the error message begins with `path`.
static int find_object(struct api_call *call, enum list kind, const char *text, const char *path,
                       struct ip_addr *ret_id)
{
	const int code = find_id(call, kind, text, ret_id);
	if (code != ERR_INVALID && code != ERR_NOT_FOUND && code != ERR_CONFLICT)
		return code;
	if (strcmp(call->err.field, "vip") == 0 || strcmp(call->err.field, "network") == 0)
		return error_rename_field(&call->err, path);
	return error_prefix(&call->err, "%s: ", path);
}

static void read_deleted(struct transaction *t, struct json_reader *r, enum list kind, struct addr_list *set)
{
	char path[JSON_PATH_BYTES];
	struct ip_addr id;
	const json_t *list = json_reader_array(r, list_names[kind], false);
	if (json_array_size(list) > TRANSACTION_DELETIONS_MAX)
		json_reader_fail(r, list_names[kind], "must have at most %d items; prune can delete more",
		                 TRANSACTION_DELETIONS_MAX);
	for (size_t i = 0; r->err->code == 0 && i < json_array_size(list); i++) {
		const char *text = json_reader_element(r, list_names[kind], list, i);
		text_format(path, sizeof path, "delete.%s[%zu]", list_names[kind], i);
		if (text != nullptr && find_object(t->call, kind, text, path, &id) == 0 &&
		    (addr_list_append(&t->deleted[kind], &id) != 0 || addr_list_append(set, &id) != 0))
			error_set(r->err, ERR_NO_MEMORY, "out of memory");
	}
	addr_list_make_set(set);
}

static int read_deletions(struct transaction *t)
{
	struct json_reader r;
	if (json_given(t->args, "delete") == nullptr)
		return 0;
	json_reader_init(&r, json_object_get(t->args, "delete"), "delete.", &t->call->err);
	read_deleted(t, &r, VIPS, &t->request.scope.deleted_vips);
	read_deleted(t, &r, GROUPS, &t->request.scope.deleted_groups);
	read_deleted(t, &r, NETWORKS, &t->request.scope.deleted_networks);
	return json_reader_finish(&r);
}

static int expect_free_name(struct transaction *t, const char *text)
{
	struct api_call *call = t->call;
	struct vip_reference reference;
	call->err = (struct error){};
	TRY(vip_reference_parse(text, &reference, &call->err));
	const struct ip_addr id = vip_name_id(reference.tenant, reference.name);
	if (t->request.free_version == 0)
		t->request.free_version = call->state.version;
	if (addr_list_append(&t->request.free_names, &id) != 0)
		return error_set(&call->err, ERR_NO_MEMORY, "out of memory");
	return 0;
}

static int read_expect(struct transaction *t, enum list kind, json_t *versions, const char *name)
{
	char path[JSON_PATH_BYTES];
	char list[JSON_PATH_BYTES];
	struct api_call *call = t->call;
	struct vip_expect e = {};
	struct json_reader r;
	text_format(list, sizeof list, "if_versions.%s.", list_names[kind]);
	json_reader_init(&r, versions, list, &call->err);
	json_reader_u64(&r, name, 0, INT64_MAX, &e.version);
	text_format(path, sizeof path, "%s%s", r.path, name);
	if (call->err.code == 0 && find_object(call, kind, name, path, &e.vip) == 0)
		t->request.expects.items[t->request.expects.n++] = e;
	if (call->err.code == ERR_NOT_FOUND && e.version != 0) {
		call->err.code = ERR_CONFLICT;
		call->err.reason = REASON_PRECONDITION;
	} else if (call->err.code == ERR_NOT_FOUND) {
		return expect_free_name(t, name);
	}
	return call->err.code;
}

static int read_expects(struct transaction *t)
{
	struct vip_expect_list *expects = &t->request.expects;
	struct vip_expect settings = { .vip = vip_version_settings_id };
	struct json_reader r;
	if (json_given(t->args, "if_versions") == nullptr)
		return 0;
	json_reader_init(&r, json_object_get(t->args, "if_versions"), "if_versions.", &t->call->err);
	json_t *const versions[] = { json_reader_object(&r, "vips", false), json_reader_object(&r, "groups", false),
		                         json_reader_object(&r, "networks", false) };
	json_reader_u64_or(&r, "settings", 1, INT64_MAX, &settings.version);
	const size_t n = json_object_size(versions[VIPS]) + json_object_size(versions[GROUPS]) +
	                 json_object_size(versions[NETWORKS]) + (settings.version != 0);
	TRY(json_reader_finish(&r));
	if (n > TRANSACTION_VERSIONS_MAX)
		return error_set(r.err, ERR_INVALID, "if_versions: must name at most %d objects, got %zu",
		                 TRANSACTION_VERSIONS_MAX, n);
	expects->items = memory_array(n, sizeof *expects->items);
	if (expects->items == nullptr)
		return error_set(r.err, ERR_NO_MEMORY, "out of memory");
	if (settings.version != 0)
		expects->items[expects->n++] = settings;
	for (enum list i = 0; i < LISTS; i++)
		for (void *at = json_object_iter(versions[i]); at != nullptr; at = json_object_iter_next(versions[i], at))
			TRY(read_expect(t, i, versions[i], json_object_iter_key(at)));
	return 0;
}

static int read_body(struct transaction *t)
{
	struct error *err = &t->call->err;
	struct config_scope *scope = &t->request.scope;
	scope->tenant = json_string_value(json_object_get(t->args, "tenant"));
	scope->owner = json_string_value(json_object_get(t->args, "owner"));
	scope->prunes = json_get_flag(t->args, "prune");
	if (scope->prunes && json_given(t->args, "vips") == nullptr)
		return error_set(err, ERR_INVALID,
		                 "vips: is missing, so prune would delete every VIP; if that is intended, send \"vips\": []");
	TRY(config_scope_complete(scope, json_string_value(json_object_get(t->args, "selector")), err));
	TRY(config_set_read(t->args, &t->set, err));
	TRY(read_deletions(t));
	return read_expects(t);
}

// ---- refusals ----

static enum list list_of(const struct change *c)
{
	if (c->key.kind == OBJECT_NETWORK)
		return NETWORKS;
	return c->key.kind == OBJECT_GROUP ? GROUPS : VIPS;
}

static bool is_pruned(const struct transaction *t, const struct change *c)
{
	const struct addr_list *named = &t->deleted[list_of(c)];
	for (uint32_t i = 0; c->is_delete && i < named->n; i++)
		if (ip_addr_equal(&named->items[i], &c->key.addr))
			return false;
	return c->is_delete;
}

// Returns ERR_INVALID if the body has a null where a value could have prevented this change.
static int blame_null(const struct transaction *t, const struct change *c, struct error *err)
{
	static const char *const limits[] = { "tenant", "owner", "selector" };
	const json_t *version = json_object_get(json_object_get(t->args, "if_versions"), "settings");
	if (c->key.kind == OBJECT_SETTINGS && json_is_null(version))
		return error_set(
			err, ERR_INVALID,
			"if_versions.settings: is null, which would accept any version; give the ETag, or leave it out");
	for (size_t i = 0; i < countof(limits); i++)
		if (json_is_null(json_object_get(t->args, limits[i])) && is_pruned(t, c))
			return error_set(err, ERR_INVALID,
			                 "%s: is null, so it would not confine prune; give a value, or leave the field out",
			                 limits[i]);
	return 0;
}

// Refuses a null where it makes a difference. Many clients send null for a field that is not set, so a null counts as
// an absent field. But a script also sends null for an unset variable.
static int check_nulls(const struct store *state, const struct change_list *changes, void *user, struct error *err)
{
	for (uint32_t i = 0; i < changes->n; i++)
		TRY(blame_null(user, &changes->items[i], err));
	return 0;
}

// Returns true if the document describes the group or network that the change writes.
static bool is_document_of(const json_t *document, const struct change *c)
{
	const char *tenant = json_get_text(document, "tenant");
	const struct ip_addr id = c->key.kind == OBJECT_GROUP ? security_group_id(tenant, json_get_text(document, "group"))
	                                                      : network_id(tenant, json_get_text(document, "network"));
	return ip_addr_equal(&id, &c->key.addr);
}

static void format_place(const struct transaction *t, const struct change *c, char buf[JSON_PATH_BYTES])
{
	const json_t *pools = json_object_get(t->args, "pools");
	if (c->key.kind == OBJECT_POOL) {
		text_copy(buf, JSON_PATH_BYTES, "prune");
		for (size_t i = 0; i < json_array_size(pools); i++)
			if (strcmp(json_get_text(json_array_get(pools, i), "pool"), c->key.name) == 0)
				text_format(buf, JSON_PATH_BYTES, "pools[%zu]", i);
		return;
	}
	const enum list kind = list_of(c);
	const json_t *documents = json_object_get(t->args, list_names[kind]);
	text_copy(buf, JSON_PATH_BYTES, c->is_delete ? "prune" : "settings");
	for (uint32_t i = 0; c->is_delete && i < t->deleted[kind].n; i++)
		if (ip_addr_equal(&t->deleted[kind].items[i], &c->key.addr))
			text_format(buf, JSON_PATH_BYTES, "delete.%s[%u]", list_names[kind], i);
	for (size_t i = 0; !c->is_delete && kind != VIPS && i < json_array_size(documents); i++)
		if (is_document_of(json_array_get(documents, i), c))
			text_format(buf, JSON_PATH_BYTES, "%s[%zu]", list_names[kind], i);
	for (uint32_t i = 0; !c->is_delete && c->key.kind == OBJECT_VIP && i < t->set.n_vips; i++)
		if (vip_config_equal(t->set.vips[i].config, c->vip))
			text_copy(buf, JSON_PATH_BYTES, t->set.files[t->set.vips[i].file]);
}

static void locate_refusal(const struct change_list *changes, void *user, struct error *err)
{
	char place[JSON_PATH_BYTES];
	const struct transaction *t = user;
	const struct change *c = transaction_find_refused(changes, err);
	if (c != nullptr)
		error_set_change(err, 0, 0); // the path says it better
	if (error_row(err)->retry == RETRY_AFRESH) {
		const bool is_of_object = t->request.expects.n > 0 && error_reason(err) == REASON_OBJECT_CHANGED;
		if (is_of_object || json_given(t->args, "if_version") != nullptr)
			api_fail_precondition(t->call);
		if (is_of_object)
			error_prefix(err, "if_versions: ");
		return;
	}
	if (c == nullptr)
		return;
	format_place(t, c, place);
	if (strcmp(err->field, "settings") == 0)
		error_rename_field(err, "");
	error_prefix(err, "%s%s", place, !c->is_delete && err->field[0] != '\0' ? "." : ": ");
}

struct body_and_result {
	json_t *args;
	json_t *result;
};

static int attempt_transaction(struct api_call *call, void *user, bool is_last)
{
	struct body_and_result *io = user;
	json_t *args = io->args;
	struct transaction t = { .call = call, .args = args };
	t.request = (struct apply_request){ .set = &t.set,
		                                .if_version = json_get_number(args, "if_version"),
		                                .takes_over = json_get_flag(args, "take_over"),
		                                .is_dry_run = json_get_flag(args, "dry_run") || json_get_flag(args, "preview"),
		                                .is_preview = json_get_flag(args, "preview"),
		                                .on_compared = check_nulls,
		                                .on_refusal = locate_refusal,
		                                .user = &t };
	int code = read_body(&t);
	if (is_last && call->may_consume_args) // their tree is as large as the documents themselves
		json_object_del(args, "vips");
	if (code == 0)
		code = apply_run(call, &t.request, &io->result);
	if (code == 0)
		body_add_warnings(io->result, t.set.warnings);
	if (error_reason(&call->err) == REASON_BAD_REQUEST)
		call->err.reason = REASON_NONE; // all faults are those of the body's content
	config_set_fini(&t.set);
	memory_free(t.request.expects.items);
	addr_list_fini(&t.request.scope.deleted_vips);
	addr_list_fini(&t.request.scope.deleted_groups);
	addr_list_fini(&t.request.scope.deleted_networks);
	addr_list_fini(&t.request.free_names);
	for (enum list i = 0; i < LISTS; i++)
		addr_list_fini(&t.deleted[i]);
	return code;
}

// If another writer overtakes the transaction, the next attempt looks up the names that must be free again.
int transactions_apply(struct api_call *call, json_t *args, json_t **ret_result)
{
	const uint32_t n_attempts = json_given(args, "if_versions") != nullptr ? ATTEMPTS_MAX : 1;
	struct body_and_result io = { args, nullptr };
	const int code = api_retry(call, n_attempts, attempt_transaction, &io);
	*ret_result = io.result;
	return code;
}
