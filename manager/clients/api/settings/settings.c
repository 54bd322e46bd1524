// Reads the settings and their versions.
#include "manager/clients/api/settings/settings.h"

#include "common/base/scope.h"
#include "common/io/json/fields_json.h"
#include "manager/clients/api/plan/versions.h"
#include "manager/core/state/protections.h"
#include "manager/clients/documents/settings_edit.h"
#include "manager/clients/documents/settings_json.h"

int settings_fetch(struct api_call *call)
{
	const int code = api_query(call, query_all(OBJECT_CLUSTER, 0));
	call->has_etag = code == 0;
	if (code != 0)
		return code;
	return versions_find(call->client, &vip_version_settings_id, call->state.version, &call->etag, &call->err);
}

// Fetches the versions of the settings, and checks that each version has its settings. The caller frees the list, also
// after a failure.
static int get_history(struct api_call *call, struct vip_version_list *list)
{
	TRY(api_query(call, query_all(OBJECT_CLUSTER, 0)));
	TRY(client_get_versions(call->client, &vip_version_settings_id, 0, list, &call->err));
	for (uint32_t i = 0; i < list->n; i++)
		if (list->items[i].settings == nullptr)
			return error_set(&call->err, ERR_MALFORMED, "the leader sent a version without its settings");
	return 0;
}

int settings_get_version(struct api_call *call, uint64_t version, struct cluster_settings *ret_settings)
{
	SCOPED(vip_version_list_fini) struct vip_version_list list = {};
	uint32_t i = 0;
	TRY(get_history(call, &list));
	while (i < list.n && list.items[i].version != version)
		i++;
	if (i == list.n)
		return error_set(&call->err, ERR_NOT_FOUND,
		                 "settings: version %llu is not kept; `anantactl settings history` lists those that are",
		                 (unsigned long long)version);
	*ret_settings = *list.items[i].settings;
	return 0;
}

int settings_list_versions(struct api_call *call, json_t *args, json_t **ret_result)
{
	SCOPED(vip_version_list_fini) struct vip_version_list list = {};
	TRY(get_history(call, &list));
	json_t *items = versions_make(call->client, &list);
	for (uint32_t i = 0; i < list.n; i++) {
		json_t *item = json_array_get(items, list.n - 1 - i);
		json_object_del(item, "deleted");
		json_object_set_new(item, "changes",
		                    settings_edit_diff(list.items[i > 0 ? i - 1 : 0].settings, list.items[i].settings));
	}
	return versions_page(call, args, items, ret_result);
}

static json_t *make_document(const struct store *state, const json_t *args)
{
	json_t *document = settings_json_make_whole(state, SETTINGS_FOR_PROGRAM);
	if (!json_get_flag(args, "verbose"))
		return document;
	const struct cluster_settings resolved = protections_resolve(state, &state->settings);
	json_t *fields = json_array();
	for (const struct field *f = settings_record.fields; f < settings_record.fields + settings_record.n_fields; f++) {
		if (f->name == nullptr)
			continue;
		json_t *value = field_json_make(f, &state->settings);
		const struct field_word *word =
			value == nullptr && f->type == FIELD_WORD ? field_word_of(f->words, field_number(f, &resolved)) : nullptr;
		json_array_append_new(fields, json_pack("{s:s++, s:o?, s:s*}", "field", f->group, ".", f->name, "value", value,
		                                        "default", word != nullptr ? word->text : nullptr));
	}
	json_object_set_new(document, "status",
	                    json_pack("{s:b, s:o}", "applied", (int)state->has_settings, "fields", fields));
	return document;
}

// A tenant or orchestrator gets the defaults if it calls with a certificate, and is refused if it calls with a token.
int settings_show(struct api_call *call, json_t *args, json_t **ret_result)
{
	const bool has_token = call->managers->bearer.secret[0] != '\0';
	if (has_token)
		TRY(settings_fetch(call));
	else
		TRY(api_query(call, query_all(OBJECT_CLUSTER, 0)));
	*ret_result = make_document(&call->state, args);
	return 0;
}

int settings_show_version(struct api_call *call, json_t *args, json_t **ret_result)
{
	TRY(settings_get_version(call, json_get_number(args, "version"), &call->state.settings));
	call->state.has_settings = true;
	*ret_result = make_document(&call->state, args);
	return 0;
}
