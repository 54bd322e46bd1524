#include "manager/clients/documents/settings_edit.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/list_reader.h"
#include "common/base/prose.h"
#include "common/base/scope.h"
#include "common/io/json/fields_json.h"
#include "manager/clients/documents/settings_json.h"

#define KEY_BYTES 64

static const char *format_key(const struct field *f, char buf[KEY_BYTES])
{
	text_format(buf, KEY_BYTES, "%s.%s", f->group, f->name);
	return buf;
}

// Rates how closely the key resembles that of the field. Returns 0 if there is no resemblance.
static int rate_likeness(const struct field *f, const char *key)
{
	char own[KEY_BYTES];
	const char *dot = strchr(key, '.');
	const char *name = dot != nullptr ? dot + 1 : key;
	format_key(f, own);
	return 2 * text_is_like(key, own) + text_is_like(name, f->name) + (strcmp(name, f->name) == 0) +
	       (dot != nullptr && strncasecmp(key, own, strlen(key)) == 0);
}

static const struct field *find_field(const char *key, struct error *err)
{
	char own[KEY_BYTES];
	const struct field *best = nullptr;
	for (uint32_t i = 0; i < settings_record.n_fields; i++) {
		const struct field *f = &settings_record.fields[i];
		if (f->name == nullptr)
			continue;
		if (strcmp(format_key(f, own), key) == 0)
			return f;
		if (rate_likeness(f, key) > (best != nullptr ? rate_likeness(best, key) : 0))
			best = f;
	}
	text_format(own, sizeof own, "%.*s", (int)strcspn(key, "."), key);
	if (retired_key_is_listed(RETIRED_IN_SETTINGS, own))
		error_set(err, ERR_INVALID, "%s: this setting has been removed; the changelog has the upgrade steps", key);
	else if (best != nullptr)
		error_set(err, ERR_INVALID, "%s: unknown setting; did you mean %s?", key, format_key(best, own));
	else
		error_set(err, ERR_INVALID, "%s: unknown setting; `anantactl settings show` lists them", key);
	return nullptr;
}

static json_t *parse_json(const char *text)
{
	return json_loads(text, JSON_DECODE_ANY | JSON_REJECT_DUPLICATES, nullptr);
}

// If the objects of a list have only one field, its value may stand for an object.
static bool has_short_elements(const struct field *f)
{
	return field_lists_objects(f) && f->record->n_fields == 1;
}

static json_t *parse_list(const struct field *f, const char *text)
{
	if (list_is_none(text) || strcmp(text, "-") == 0)
		return json_array();
	json_t *parsed = parse_json(text);
	if (parsed != nullptr && !json_is_null(parsed))
		return json_is_array(parsed) ? parsed : json_pack("[o]", parsed);
	if (field_lists_objects(f) && (!has_short_elements(f) || strchr(text, '{') != nullptr)) {
		json_auto_t *bracketed = json_sprintf("[%s]", text);
		return parse_json(json_string_value(bracketed));
	}
	json_auto_t *list = json_array();
	for (struct list_reader l = { .rest = text }; list_next(&l);)
		if (json_array_append_new(list, json_string(l.item)) != 0)
			return nullptr;
	return TAKE(list);
}

// Returns the value as a document would have it, or NULL if the text is malformed.
static json_t *parse_value(const struct field *f, const char *text)
{
	const size_t n_word = strcspn(text, " ");
	if (f->type == FIELD_WORD && strcmp(text + n_word, SETTINGS_DEFAULT_REMARK) == 0)
		return json_stringn(text, n_word); // the line may come from a cluster with another default
	if (f->type != FIELD_ARRAY) {
		json_t *value = parse_json(text);
		return value != nullptr && !json_is_null(value) ? value : json_string(text);
	}
	json_t *list = parse_list(f, text);
	for (size_t i = 0; has_short_elements(f) && i < json_array_size(list); i++)
		if (json_is_string(json_array_get(list, i)))
			json_array_set_new(list, i, json_pack("{s:O}", f->record->fields[0].name, json_array_get(list, i)));
	return list;
}

static bool means_default(const struct field *f, const char *text)
{
	return strcmp(text, SETTINGS_DEFAULT_WORD) == 0 || (f->type != FIELD_ARRAY && strcmp(text, "-") == 0);
}

static json_t *make_example(const struct field *f)
{
	if (!field_lists_objects(f))
		return parse_json(f->example);
	json_t *object = json_object();
	for (const struct field *part = f->record->fields; part < f->record->fields + f->record->n_fields; part++)
		if (part->name != nullptr && !part->is_alternative)
			json_object_set_new(object, part->name, parse_json(part->example));
	return object;
}

// The caller releases the text with free().
static char *format_element(const json_t *value)
{
	return json_is_string(value) ? strdup(json_string_value(value)) : json_dumps(value, JSON_COMPACT | JSON_ENCODE_ANY);
}

// The example keeps the assignment's operator, since a `=` in place of `+=` would drop the rest of a list.
static int append_example(const struct field *f, const char *assignment, struct error *err)
{
	json_auto_t *example = make_example(f);
	char *text = format_element(json_is_array(example) ? json_array_get(example, 0) : example);
	const char *quote = json_is_object(example) ? "'" : "";
	if (text != nullptr)
		prose_append(err->text, sizeof err->text, "; for example, %s%.*s=%s%s", quote, (int)strcspn(assignment, "="),
		             assignment, text, quote);
	free(text);
	return err->code;
}

// Sets *ret_settings to the default settings with this one value changed. Takes ownership of `value`.
static int read_value(const struct field *f, json_t *value, json_t *warnings, struct cluster_settings *ret_settings,
                      struct error *err)
{
	if (value == nullptr)
		return error_set(err, ERR_INVALID, "%s.%s: must be %s", f->group, f->name,
		                 field_lists_objects(f) ? "JSON in quotes" : "valid UTF-8");
	json_auto_t *document = json_pack("{s:{s:o}}", f->group, f->name, value);
	struct settings_patch patch;
	TRY(settings_json_read(document, "", &patch, err));
	*ret_settings = patch.values;
	fields_json_warn(&settings_record, document, "", warnings);
	return 0;
}

static bool has_element(const json_t *list, const json_t *element)
{
	for (size_t i = 0; i < json_array_size(list); i++)
		if (json_equal(json_array_get(list, i), element))
			return true;
	return false;
}

static void warn_of_absent(const struct field *f, const json_t *element, json_t *warnings)
{
	char *text = format_element(has_short_elements(f) ? json_object_get(element, f->record->fields[0].name) : element);
	if (text != nullptr)
		json_array_append_new(warnings, json_sprintf("%s.%s: %s is not in the list", f->group, f->name, text));
	free(text);
}

// Compares the elements as they are printed, so their spelling does not matter.
static json_t *merge_lists(const struct field *f, const struct cluster_settings *s,
                           const struct cluster_settings *given, bool adds, json_t *warnings)
{
	json_auto_t *old = field_json_make(f, s);
	json_auto_t *named = field_json_make(f, given);
	json_t *list = json_array();
	for (size_t i = 0; i < json_array_size(old); i++)
		if (adds || !has_element(named, json_array_get(old, i)))
			json_array_append(list, json_array_get(old, i));
	for (size_t i = 0; adds && i < json_array_size(named); i++)
		if (!has_element(list, json_array_get(named, i)))
			json_array_append(list, json_array_get(named, i));
	for (size_t i = 0; !adds && i < json_array_size(named); i++)
		if (!has_element(old, json_array_get(named, i)))
			warn_of_absent(f, json_array_get(named, i), warnings);
	return list;
}

int settings_edit_apply(struct cluster_settings *s, const char *assignment, json_t *warnings, struct error *err)
{
	char key[KEY_BYTES];
	struct cluster_settings given = cluster_settings_default();
	const char *equals = strchr(assignment, '=');
	if (equals == nullptr || equals == assignment)
		return error_set(err, ERR_INVALID, "expected KEY=VALUE, like walls.dips=closed, got \"%.80s\"", assignment);
	const bool merges = equals[-1] == '+' || equals[-1] == '-';
	text_format(key, sizeof key, "%.*s", (int)(equals - assignment) - merges, assignment);
	const struct field *f = find_field(key, err);
	if (f == nullptr)
		return ERR_INVALID;
	if (merges && f->type != FIELD_ARRAY)
		return error_set(err, ERR_INVALID, "%s: is not a list; use %s=VALUE", key, key);
	if (equals[1] == '\0' && f->type != FIELD_ARRAY)
		return error_set(err, ERR_INVALID, "%s: the value is missing; %s=default resets it", key, key);
	if (!means_default(f, equals + 1) && read_value(f, parse_value(f, equals + 1), warnings, &given, err) != 0)
		return append_example(f, assignment, err);
	if (merges)
		TRY(read_value(f, merge_lists(f, s, &given, equals[-1] == '+', warnings), warnings, &given, err));
	settings_patch_apply(&(struct settings_patch){ given, settings_patch_bit(f) }, s);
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
