#include "manager/clients/documents/settings_edit.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/prose.h"
#include "common/io/json/fields_json.h"
#include "common/io/os/scoped.h"
#include "manager/clients/documents/document_edit.h"
#include "manager/clients/documents/document_schema.h"
#include "manager/clients/documents/settings_json.h"

#define KEY_BYTES 64

static const char *format_key(const struct field *f, char buf[KEY_BYTES])
{
	text_format(buf, KEY_BYTES, "%s.%s", f->group, f->name);
	return buf;
}

// Returns the setting that an assignment names as a whole, or NULL.
static const struct field *find_setting(const char *assignment)
{
	char key[KEY_BYTES];
	for (const struct field *f = settings_record.fields; f < settings_record.fields + settings_record.n_fields; f++) {
		const size_t n = f->name != nullptr ? strlen(format_key(f, key)) : 0;
		if (n > 0 && strncmp(assignment, key, n) == 0 && strspn(assignment + n, "+-=") > 0)
			return f;
	}
	return nullptr;
}

static json_t *make_example(const struct field *f)
{
	if (!field_lists_objects(f))
		return json_loads(f->example, JSON_DECODE_ANY, nullptr);
	json_t *object = json_object();
	for (const struct field *part = f->record->fields; part < f->record->fields + f->record->n_fields; part++)
		if (part->name != nullptr && !part->is_alternative)
			json_object_set_new(object, part->name, json_loads(part->example, JSON_DECODE_ANY, nullptr));
	return object;
}

// The example keeps the assignment's operator, since a `=` in place of `+=` would drop the rest of a list.
static int append_example(const struct field *f, const char *assignment, struct error *err)
{
	json_auto_t *example = make_example(f);
	const json_t *value = json_is_array(example) ? json_array_get(example, 0) : example;
	char *text =
		json_is_string(value) ? strdup(json_string_value(value)) : json_dumps(value, JSON_COMPACT | JSON_ENCODE_ANY);
	const int n_key = (int)strcspn(assignment, f->type == FIELD_ARRAY ? "=" : "+-=");
	const char *quote = json_is_object(example) ? "'" : "";
	if (text != nullptr)
		prose_append(err->text, sizeof err->text, "; for example, %s%.*s=%s%s", quote, n_key, assignment, text, quote);
	free(text);
	return err->code;
}

// Rewrites the values that only `settings show` prints, and the empty list of a script. The caller frees the result.
static char *respell_assignment(const struct field *f, const char *assignment)
{
	char *text = nullptr;
	const char *value = assignment + strcspn(assignment, "=");
	const char *remark = strstr(value, SETTINGS_DEFAULT_REMARK); // the line may come from a site with another default
	if (f != nullptr && f->type == FIELD_ARRAY && (strcmp(value, "=") == 0 || strcmp(value, "=-") == 0))
		return asprintf(&text, "%.*s=[]", (int)(value - assignment), assignment) >= 0 ? text : nullptr;
	return remark != nullptr ? strndup(assignment, (size_t)(remark - assignment)) : strdup(assignment);
}

static json_t *make_reset(const char *field)
{
	return json_string(SETTINGS_DEFAULT_WORD);
}

// Edits a document that has all lists and no other value, and leaves in it only what the assignment has changed. So
// the values of a later version stay.
static int edit_settings(const struct cluster_settings *s, const char *assignment, json_t *document, json_t *warnings,
                         struct error *err)
{
	json_auto_t *schema = document_schema_of(OBJECT_SETTINGS);
	struct document_editor editor = { schema, &settings_record, .warnings = warnings, .make_removal = make_reset };
	for (const struct field *f = settings_record.fields; f < settings_record.fields + settings_record.n_fields; f++) {
		if (f->name == nullptr || f->type != FIELD_ARRAY)
			continue;
		json_t *list = field_json_make(f, s);
		json_auto_t *part = json_pack("{s:{s:o}}", f->group, f->name, list != nullptr ? list : json_array());
		json_object_update_recursive(document, part);
	}
	json_auto_t *before = json_deep_copy(document);
	TRY(document_edit_apply(&editor, document, assignment, err));
	for (const struct field *f = settings_record.fields; f < settings_record.fields + settings_record.n_fields; f++) {
		json_t *group = f->name != nullptr ? json_object_get(document, f->group) : nullptr;
		if (group != nullptr &&
		    json_equal(json_object_get(group, f->name), json_object_get(json_object_get(before, f->group), f->name)))
			json_object_del(group, f->name);
	}
	return 0;
}

int settings_edit_apply(struct cluster_settings *s, const char *assignment, json_t *warnings, struct error *err)
{
	char group[KEY_BYTES];
	struct settings_patch patch;
	text_format(group, sizeof group, "%.*s", (int)strcspn(assignment, ".="), assignment);
	if (retired_key_is_listed(RETIRED_IN_SETTINGS, group))
		return error_set(err, ERR_INVALID, "%.*s: this setting has been removed; the changelog has the upgrade steps",
		                 (int)strcspn(assignment, "="), assignment);
	const struct field *f = find_setting(assignment);
	SCOPED_PTR(free) char *text = respell_assignment(f, assignment);
	json_auto_t *document = json_object();
	if (text == nullptr)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	if (edit_settings(s, text, document, warnings, err) != 0 || settings_json_read(document, "", &patch, err) != 0)
		return f != nullptr ? append_example(f, assignment, err) : err->code;
	fields_json_warn(&settings_record, document, "", warnings);
	settings_patch_apply(&patch, s);
	return 0;
}

json_t *settings_edit_diff(const struct cluster_settings *from, const struct cluster_settings *to)
{
	char key[KEY_BYTES];
	json_t *diff = json_array();
	for (uint32_t i = 0; i < settings_record.n_fields; i++) {
		const struct field *f = &settings_record.fields[i];
		if (f->name == nullptr)
			continue;
		json_auto_t *row = json_pack("{s:s, s:o?, s:o?}", "field", format_key(f, key), "from", field_json_make(f, from),
		                             "to", field_json_make(f, to));
		if (!json_equal(json_object_get(row, "from"), json_object_get(row, "to")))
			json_array_append(diff, row);
	}
	return diff;
}
