#include "manager/clients/api/plan/documents.h"

#include <ctype.h>
#include <string.h>

#include "common/base/scope.h"
#include "common/model/routes/community.h"
#include "common/model/typed_addr.h"
#include "manager/clients/api/base/server_names.h"
#include "manager/clients/api/plan/body.h"
#include "manager/clients/documents/document_diff.h"
#include "manager/clients/documents/document_schema.h"

#define ASSIGNMENTS_MAX 256

static const char *noun_of(const struct api_call *call)
{
	return object_type_of(call->documents->kind)->name;
}

// ---- The edit ----

// Pools store muxes by name, communities as numbers and peers in one form, and `-=` must find them by any spelling.
static json_t *respell_word(void *client, const char *field, const char *word, struct error *err)
{
	char text[NAME_BYTES];
	struct community community;
	struct ip_addr addr;
	if (strcmp(field, "peers") == 0 && typed_addr_parse(word, &addr, nullptr) == 0)
		return json_from_addr(&addr);
	if (strcmp(field, "communities") == 0 && !isdigit((unsigned char)word[0]) && community_parse(word, &community))
		return json_string(community_format(&community, text));
	if (strcmp(field, "muxes") != 0 || !text_copy(text, sizeof text, word))
		return json_string(word);
	return server_names_resolve(client, OBJECT_MUX, text, err) == 0 ? json_string(text) : nullptr;
}

static int edit_document(struct api_call *call, json_t *args, json_t *document, json_t *warnings)
{
	const json_t *assignments = json_object_get(args, "assignments");
	json_auto_t *schema = document_schema_of(call->documents->kind);
	const struct document_editor editor = { schema,       call->documents->make_item,   warnings, respell_word,
		                                    call->client, call->documents->make_removal };
	int code = 0;
	for (size_t i = 0; code == 0 && i < json_array_size(assignments); i++)
		code = document_edit_apply(&editor, document, json_string_value(json_array_get(assignments, i)), &call->err);
	return code == ERR_INVALID ? api_bad_request(call) : code;
}

// Reads the document, applies the assignments, and stores it. The write holds only for the version that was read, so it
// undoes nobody else's change.
static int try_assignments(struct api_call *call, json_t *args, json_t **ret_result)
{
	json_auto_t *before = nullptr;
	json_auto_t *own = json_copy(args);
	json_object_set_new(own, "brief", json_true());
	TRY(call->documents->show(call, own, &before));
	json_object_del(before, "usage");
	json_auto_t *after = json_deep_copy(before);
	json_auto_t *warnings = json_array();
	if (json_object_set(own, "document", after) != 0)
		return error_set(&call->err, ERR_NO_MEMORY, "out of memory");
	if (json_given(args, "if_version") == nullptr && call->has_etag)
		json_object_set_new(own, "if_version", json_integer((json_int_t)call->etag));
	api_call_clear(call);
	TRY(edit_document(call, args, after, warnings));
	json_auto_t *result = nullptr;
	TRY(call->documents->put(call, own, &result));
	const bool was_so = strcmp(json_get_text(result, "result"), "unchanged") == 0; // somebody was faster
	json_object_set_new(result, "changes", was_so ? json_array() : document_diff(before, after));
	body_add_warnings(result, warnings);
	*ret_result = TAKE(result);
	return 0;
}

int documents_assign(struct api_call *call, json_t *args, json_t **ret_result)
{
	const uint32_t n_attempts = json_given(args, "if_version") != nullptr ? 1 : EDIT_ATTEMPTS_MAX;
	const size_t n = json_array_size(json_object_get(args, "assignments"));
	if (edit_check_words(args, "assignments", &call->err) != 0)
		return api_bad_request(call);
	if (n == 0 || n > ASSIGNMENTS_MAX)
		return api_refuse(call, "assignments: must have 1 to %d items", ASSIGNMENTS_MAX);
	for (uint32_t i = 0; i < n_attempts; i++) {
		call->err = (struct error){};
		if (try_assignments(call, args, ret_result) == 0 || error_reason(&call->err) != REASON_PRECONDITION)
			break;
	}
	call->is_created = false;
	return call->err.code;
}

// ---- The history ----

// Returns the document of a version, or NULL with the reason in call->err.
static json_t *fetch_version(struct api_call *call, const struct document_place *place, unsigned long long version)
{
	const struct ip_addr id = vip_version_id(&place->key);
	SCOPED(vip_version_fini) struct vip_version v = {};
	const int code = versions_get(call->client, &id, version, &v, &call->err);
	const void *object = vip_version_document(&v, place->key.kind);
	json_t *document = object != nullptr ? call->documents->make(call, object) : nullptr;
	if (code == 0 && v.is_delete)
		error_set(&call->err, ERR_NOT_FOUND, "%s: %s was deleted at version %llu", noun_of(call), place->name, version);
	else if ((code == 0 && object == nullptr) || (code == ERR_NOT_FOUND && place->key.kind != OBJECT_VIP))
		error_set(&call->err, ERR_NOT_FOUND, "%s: version %llu is not kept; see `anantactl %s history %s`",
		          noun_of(call), version, noun_of(call), place->name);
	return document;
}

// A version gets "changes" if its document and the one before are both kept. `items` has the newest version first.
static int add_changes(struct api_call *call, const struct document_place *place, const json_t *items,
                       const struct vip_version_list *all)
{
	json_t *before = nullptr;
	const uint64_t newest = json_get_number(json_array_get(items, 0), "version");
	size_t n_left = json_array_size(items);
	for (uint32_t i = 0; n_left > 0 && i < all->n && all->items[i].version <= newest; i++) {
		json_t *item = json_array_get(items, n_left - 1);
		const uint64_t wanted = json_get_number(item, "version");
		if (i + 1 < all->n && all->items[i + 1].version < wanted)
			continue;
		json_t *after = all->items[i].is_delete ? nullptr : fetch_version(call, place, all->items[i].version);
		if (call->err.code == ERR_NOT_FOUND)
			call->err = (struct error){};
		if (before != nullptr && after != nullptr)
			json_object_set_new(item, "changes", document_diff(before, after));
		n_left -= all->items[i].version == wanted;
		json_decref(before);
		before = after;
		if (call->err.code != 0)
			break;
	}
	json_decref(before);
	return call->err.code;
}

int documents_list_versions(struct api_call *call, json_t *args, json_t **ret_result)
{
	struct document_place place;
	SCOPED(vip_version_list_fini) struct vip_version_list list = {};
	TRY(call->documents->locate(call, args, &place));
	const struct ip_addr id = vip_version_id(&place.key);
	const int code = client_get_versions(call->client, &id, 0, &list, &call->err);
	if (code == ERR_NOT_FOUND && place.key.kind != OBJECT_VIP)
		return error_set(&call->err, ERR_NOT_FOUND, "%s: %s does not exist, and has no recent history", noun_of(call),
		                 place.name);
	if (code != 0)
		return code;
	TRY(versions_page(call, args, versions_make(call->client, &list), ret_result));
	if (!json_get_flag(args, "changes"))
		return 0;
	if (place.key.kind == OBJECT_VIP)
		versions_add_drains(call, &list, json_object_get(*ret_result, "items"));
	return add_changes(call, &place, json_object_get(*ret_result, "items"), &list);
}

int documents_show_version(struct api_call *call, json_t *args, json_t **ret_result)
{
	struct document_place place;
	TRY(call->documents->locate(call, args, &place));
	*ret_result = fetch_version(call, &place, json_get_number(args, "version"));
	return call->err.code;
}

int documents_roll_back(struct api_call *call, json_t *args, json_t **ret_result)
{
	struct document_place place;
	TRY(call->documents->locate(call, args, &place));
	json_auto_t *own = json_copy(args);
	if (json_object_set_new(own, "document", fetch_version(call, &place, json_get_number(args, "to"))) != 0)
		return call->err.code;
	const int code = call->documents->put(call, own, ret_result);
	if (code == 0 && strcmp(json_get_text(*ret_result, "result"), "unchanged") != 0)
		json_object_set_new(*ret_result, "result", json_string("rolled back"));
	call->is_created = false;
	return code;
}
