#include "manager/clients/api/plan/documents.h"

#include <ctype.h>
#include <string.h>

#include "common/base/prose.h"
#include "common/base/scope.h"
#include "common/model/routes/community.h"
#include "common/model/typed_addr.h"
#include "common/model/typed_port.h"
#include "common/model/value_text.h"
#include "manager/clients/api/base/server_names.h"
#include "manager/clients/api/names/name_lookup.h"
#include "manager/clients/api/plan/body.h"
#include "manager/clients/documents/document_diff.h"
#include "manager/clients/documents/document_schema.h"
#include "manager/clients/documents/vip_network.h"

#define ASSIGNMENTS_MAX 256
#define NAMES_MAX 256 // of VMs and servers in all assignments, since each costs requests

static const char *noun_of(const struct api_call *call)
{
	return object_type_of(call->documents->kind)->name;
}

// ---- The edit ----

struct speller {
	struct api_call *call; // its state has the VIP and its network, if a VIP is edited
	struct ip_addr vip;
	json_t *names; // maps the names that were looked up to their DIPs
};

static int find_backend(struct speller *s, const char *name, struct ip_addr *ret_dip, struct error *err)
{
	SCOPED(api_call_clear) struct api_call look = { .client = s->call->client, .managers = s->call->managers };
	struct named_object found = { .addr = json_get_addr(s->names, name) };
	if (json_object_size(s->names) > NAMES_MAX)
		return error_set(err, ERR_LIMIT, "at most %d different names can be given; use addresses", NAMES_MAX);
	if (ip_addr_is_unspecified(&found.addr) &&
	    name_lookup(&look, NAME_BACKEND, name, &(struct name_context){ .peer = s->vip }, &found) != 0) {
		error_rename_field(&look.err, "");
		return error_copy(err, &look.err);
	}
	json_object_set_new(s->names, name, json_from_addr(&found.addr));
	*ret_dip = found.addr;
	return 0;
}

// Turns BACKEND[:PORT] into the address that the VIP's document has for it. Any other word stays.
static json_t *respell_backend(struct speller *s, const char *word, struct error *err)
{
	struct typed_host host;
	struct ip_addr private;
	if (typed_host_parse(word, &host, nullptr) != 0 ||
	    (!host.has_addr && !name_lookup_applies(NAME_BACKEND, host.name)))
		return json_string(word);
	if (!host.has_addr && find_backend(s, host.name, &host.addr, err) != 0)
		return nullptr;
	const struct vip_config *vip = store_lookup_vip(&s->call->state, &s->vip);
	const struct network *n = vip != nullptr ? vip_network_lookup(&s->call->state, vip) : nullptr;
	if (n != nullptr && network_find_subnet(n, &host.addr) < 0 && network_to_address(n, &host.addr, &private))
		host.addr = private;
	const uint16_t port = typed_host_port(&host);
	return port != 0 ? json_string(IP_ENDPOINT_TEXT(&host.addr, port)) : json_from_addr(&host.addr);
}

// Documents have backends by address, muxes by name and communities as numbers. An assignment takes any spelling.
static json_t *respell_word(void *user, const char *field, const char *word, struct error *err)
{
	struct speller *s = user;
	char text[NAME_BYTES];
	struct community community;
	struct ip_addr addr;
	if (strcmp(field, "dips") == 0 || strcmp(field, "dip") == 0)
		return respell_backend(s, word, err);
	if (strcmp(field, "peers") == 0 && typed_addr_parse(word, &addr, nullptr) == 0)
		return json_from_addr(&addr);
	if (strcmp(field, "communities") == 0 && !isdigit((unsigned char)word[0]) && community_parse(word, &community))
		return json_string(community_format(&community, text));
	if (strcmp(field, "muxes") != 0 || !text_copy(text, sizeof text, word))
		return json_string(word);
	return server_names_resolve(s->call->client, OBJECT_MUX, text, err) == 0 ? json_string(text) : nullptr;
}

// Other load balancers have weights only for backends.
static void warn_of_weight(const json_t *document, const char *assignment, json_t *warnings)
{
	const char *value = assignment + strlen("weight=");
	if (strncmp(assignment, "weight=", strlen("weight=")) == 0 && isdigit((unsigned char)value[0]) &&
	    json_given(document, "endpoints") != nullptr)
		json_array_append_new(warnings,
		                      json_sprintf("weight: this is the whole VIP's share of an overloaded mux; for a "
		                                   "backend's share of the connections, set 'dips[NAME].weight=%s'",
		                                   value));
}

static int apply_assignments(struct api_call *call, const json_t *args, json_t *document, json_t *warnings)
{
	const struct document_kind *kind = call->documents;
	const json_t *assignments = json_object_get(args, "assignments");
	json_auto_t *schema = document_schema_of(kind->kind);
	json_auto_t *names = json_object();
	struct speller speller = { call, json_get_addr(args, "vip"), names };
	struct document_editor editor = { schema,
		                              document_record_of(kind->kind),
		                              kind->make_item,
		                              warnings,
		                              .respell = respell_word,
		                              &speller,
		                              kind->make_removal };
	for (size_t i = 0; i < json_array_size(assignments); i++) {
		const char *assignment = json_string_value(json_array_get(assignments, i));
		if (document_edit_apply(&editor, document, assignment, &call->err) != 0)
			return error_row(&call->err)->retry == RETRY_NEVER && call->err.code != ERR_DENIED ? api_bad_request(call)
			                                                                                   : call->err.code;
		warn_of_weight(document, assignment, warnings);
	}
	return 0;
}

// Reads the document, edits it, and stores it. The write holds only for the version that was read, so it
// undoes nobody else's change.
static int try_edit(struct api_call *call, json_t *args, document_edit_fn *edit, json_t **ret_result)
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
	TRY(edit(call, own, after, warnings));
	api_call_clear(call);
	json_auto_t *result = nullptr;
	const int code = call->documents->put(call, own, &result);
	if (code == ERR_DENIED && json_array_size(warnings) > 0) // the caller may have meant another field
		prose_append(call->err.text, sizeof call->err.text, "; %s", json_string_value(json_array_get(warnings, 0)));
	TRY(code);
	const bool was_so = strcmp(json_get_text(result, "result"), "unchanged") == 0; // somebody was faster
	json_object_set_new(result, "changes", was_so ? json_array() : document_diff(before, after));
	body_add_warnings(result, warnings);
	*ret_result = TAKE(result);
	return 0;
}

int documents_edit(struct api_call *call, json_t *args, document_edit_fn *edit, json_t **ret_result)
{
	const uint32_t n_attempts = json_given(args, "if_version") != nullptr ? 1 : EDIT_ATTEMPTS_MAX;
	for (uint32_t i = 0; i < n_attempts; i++) {
		call->err = (struct error){};
		if (try_edit(call, args, edit, ret_result) == 0 || error_reason(&call->err) != REASON_PRECONDITION)
			break;
	}
	call->is_created = false;
	return call->err.code;
}

int documents_assign(struct api_call *call, json_t *args, json_t **ret_result)
{
	const size_t n = json_array_size(json_object_get(args, "assignments"));
	if (edit_check_words(args, "assignments", &call->err) != 0)
		return api_bad_request(call);
	if (n == 0 || n > ASSIGNMENTS_MAX)
		return api_refuse(call, "assignments: must have 1 to %d items", ASSIGNMENTS_MAX);
	return documents_edit(call, args, apply_assignments, ret_result);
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
