#include "manager/clients/documents/settings_json.h"

#include <string.h>
#include <strings.h>

#include "common/io/json/fields_json.h"
#include "common/model/limits.h"
#include "common/model/objects/feature.h"
#include "common/model/objects/inherited.h"
#include "manager/clients/documents/document.h"

#define FOR_EACH_SETTING(f)                                                                                          \
	for (const struct field *f = settings_record.fields; f < settings_record.fields + settings_record.n_fields; f++) \
		if (f->name != NULL)

const struct field *settings_lookup_field(const char *group, const char *name)
{
	FOR_EACH_SETTING(f)
	{
		if (strcmp(f->group, group) == 0 && strcmp(f->name, name) == 0)
			return f;
	}
	return NULL;
}

void settings_patch_apply(const struct settings_patch *patch, struct cluster_settings *settings)
{
	FOR_EACH_SETTING(f)
	{
		if ((patch->named & settings_patch_bit(f)) == 0)
			continue;
		const bool is_list = f->type == FIELD_ARRAY;
		const char *from = (const char *)&patch->values;
		memcpy((char *)settings + f->offset, from + f->offset, f->size * (is_list ? f->most : 1));
		if (is_list)
			memcpy((char *)settings + f->count, from + f->count, sizeof(uint32_t));
	}
}

// ---- reading ----

static bool is_default_word(const json_t *value)
{
	return json_is_string(value) && strcasecmp(json_string_value(value), SETTINGS_DEFAULT_WORD) == 0;
}

// Returns the bits of the settings that the document names, and deletes from `rest` those that it resets.
static uint64_t take_names(const json_t *root, json_t *rest)
{
	uint64_t named = 0;
	FOR_EACH_SETTING(f)
	{
		const json_t *group = json_object_get(root, f->group);
		if (is_default_word(group) || json_given(group, f->name) != NULL)
			named |= settings_patch_bit(f);
		if (is_default_word(group))
			json_object_del(rest, f->group);
		else if (is_default_word(json_object_get(group, f->name)))
			json_object_del(json_object_get(rest, f->group), f->name);
	}
	return named;
}

int settings_json_read(json_t *root, const char *path, struct settings_patch *ret_patch, struct error *err)
{
	struct json_reader r;
	json_t *rest = json_deep_copy(root);
	if (root != NULL && rest == NULL)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	struct settings_patch patch = { cluster_settings_default(), take_names(root, rest) };
	memset(err, 0, sizeof *err);
	json_reader_init(&r, rest, path, err);
	json_reader_skip_retired(&r, RETIRED_IN_SETTINGS);
	fields_json_read(&r, &settings_record, &patch.values);
	int code = json_reader_finish(&r);
	json_decref(rest);
	if (code == 0)
		code = cluster_settings_validate(&patch.values, err);
	if (code == 0)
		*ret_patch = patch;
	return code;
}

int settings_json_parse(const char *text, size_t n, struct cluster_settings *ret_settings, struct error *err)
{
	json_t *root;
	struct settings_patch patch;
	int code = json_read_text(text, n, &root, err);
	if (code != 0)
		return code;
	code = settings_json_read(root, "", &patch, err);
	json_decref(root);
	if (code == 0)
		*ret_settings = patch.values;
	return code;
}

static bool is_group_name(const char *key)
{
	FOR_EACH_SETTING(f)
	{
		if (strcmp(f->group, key) == 0)
			return true;
	}
	return retired_key_is_listed(RETIRED_IN_SETTINGS, key);
}

bool settings_json_is_document(json_t *root)
{
	const char *key;
	json_t *value;
	bool has_value = false; // nulls alone, or an empty "vips" or "networks", are no sign of settings
	json_object_foreach(root, key, value)
	{
		const bool is_vips = strcmp(key, "vips") == 0;
		const bool may_be_list = is_vips || strcmp(key, "networks") == 0;
		if (!is_group_name(key) || (may_be_list && json_is_array(value)))
			return false;
		if (is_vips)
			has_value |= json_given(value, "announce") != NULL;
		else
			has_value |= may_be_list ? json_object_size(value) > 0 : !json_is_null(value);
	}
	return has_value && json_object_get(json_object_get(root, "snat"), "dips") == NULL;
}

static bool holds_objects(json_t *root)
{
	const json_t *vips = json_object_get(root, "vips");
	if (json_object_get(root, "vip") != NULL || json_object_get(root, "groups") != NULL)
		return true;
	if (json_object_get(root, "network") != NULL || json_is_array(json_object_get(root, "networks")))
		return true;
	return vips != NULL && !json_is_object(vips) && !settings_json_is_document(root);
}

// ---- writing ----

json_t *settings_json_make(const struct cluster_settings *s)
{
	json_t *document = json_object();
	fields_json_put(document, &settings_record, s);
	static const char *const last[] = { "overload", "keys" };
	for (int i = 0; i < 2; i++) {
		json_t *group = json_incref(json_object_get(document, last[i]));
		json_object_del(document, last[i]);
		json_object_set_new(document, last[i], group);
	}
	return document;
}

static void put_setting(json_t *document, const struct field *f, json_t *value)
{
	if (!json_is_object(json_object_get(document, f->group)))
		json_object_set_new(document, f->group, json_object());
	json_object_set_new(json_object_get(document, f->group), f->name, value);
}

// Returns the value of a setting, also if it is the default. Returns NULL for a number without a value, and for a word
// of a later version.
static json_t *make_value(const struct field *f, const struct cluster_settings *settings)
{
	struct field shown = *f;
	shown.is_shown = true;
	return field_json_make(&shown, settings);
}

static json_t *make_patch(const struct settings_patch *patch)
{
	json_t *document = json_object();
	FOR_EACH_SETTING(f)
	{
		if ((patch->named & settings_patch_bit(f)) == 0)
			continue;
		json_t *value = make_value(f, &patch->values);
		put_setting(document, f, value != NULL ? value : json_string(SETTINGS_DEFAULT_WORD));
	}
	return document;
}

// An inherited value stays omitted, since its `default` will mean something else once the site is finalized.
json_t *settings_json_make_whole(const struct store *state, enum settings_reader reader)
{
	json_t *document = settings_json_make(&state->settings);
	struct cluster_settings finalized = state->settings;
	inherited_apply(inherited_of(state), &finalized);
	FOR_EACH_SETTING(f)
	{
		const bool is_inherited =
			f->type == FIELD_WORD && field_number(f, &finalized) != field_number(f, &state->settings);
		if (is_inherited ||
		    (f->feature != FEATURE_NONE && f->feature < N_FEATURES && !feature_is_enabled(f->feature, state->schema)))
			continue;
		json_t *value = make_value(f, &state->settings);
		if (value == NULL && f->type == FIELD_NUMBER && reader == SETTINGS_FOR_FILE)
			value = json_string(SETTINGS_DEFAULT_WORD);
		if (value != NULL)
			put_setting(document, f, value);
	}
	return document;
}

void settings_json_reset_omitted(json_t *document)
{
	FOR_EACH_SETTING(f)
	{
		const json_t *group = json_given(document, f->group);
		if (group == NULL || (json_is_object(group) && json_object_get(group, f->name) == NULL))
			put_setting(document, f, json_string(SETTINGS_DEFAULT_WORD));
	}
}

// ---- files ----

struct reading {
	json_t *document;
	json_t *warnings;
};

// `export` writes the settings under the key "settings".
static int take_settings(json_t *root, void *user, struct error *err)
{
	struct reading *r = user;
	struct settings_patch patch;
	json_t *inner = json_object_get(root, "settings");
	if (json_given(root, "vips") == NULL && json_given(root, "groups") == NULL && inner != NULL) {
		json_object_del(root, "vips");
		json_object_del(root, "groups");
	}
	if (holds_objects(root))
		return error_set(err, ERR_INVALID,
		                 "holds VIPs or security groups; `anantactl apply` takes those together with settings");
	const bool is_wrapped = inner != NULL && json_object_size(root) == 1;
	json_t *object = is_wrapped ? inner : root;
	const char *path = is_wrapped ? "settings." : "";
	const int code = settings_json_read(object, path, &patch, err);
	if (code != 0)
		return code;
	fields_json_warn(&settings_record, object, path, r->warnings);
	json_decref(r->document);
	r->document = make_patch(&patch);
	return 0;
}

int settings_json_read_file(const char *path, json_t *warnings, json_t **ret_document, struct error *err)
{
	struct reading r = { .warnings = warnings };
	const int code = document_read_file(path, LIMIT_CONFIG_FILE_BYTES, take_settings, &r, err);
	if (code == 0)
		*ret_document = r.document;
	else
		json_decref(r.document);
	return code;
}
