#include "manager/clients/api/plan/body.h"

#include <string.h>

#include "common/base/prose.h"
#include "common/io/json/fields_json.h"
#include "manager/clients/api/base/warnings.h"
#include "manager/clients/documents/document_diff.h"
#include "manager/clients/documents/json_values.h"

int body_follow_path(json_t *document, const char *field, const char *value, struct error *err)
{
	char got[JSON_DESCRIPTION_BYTES];
	const json_t *given = json_given(document, field);
	if (value[0] == '\0')
		return 0;
	if (given == nullptr)
		json_object_set_new(document, field, json_string(value));
	else if (strcmp(json_get_text(document, field), value) != 0)
		return error_set(err, ERR_INVALID, "%s: is %s, but the path says \"%s\"", field, json_describe(given, got),
		                 value);
	return 0;
}

void body_add_warnings(json_t *result, json_t *warnings)
{
	warnings_merge(result, warnings);
}

void body_warn(const struct record *record, const json_t *document, json_t *result)
{
	json_auto_t *warnings = json_array();
	fields_json_warn(record, document, "", warnings);
	body_add_warnings(result, warnings);
}

void body_warn_of_omissions(const char *subject, const json_t *before, const json_t *after, const json_t *request,
                            json_t *warnings)
{
	char names[ERROR_TEXT_BYTES] = "";
	const char *key;
	json_t *value;
	json_object_foreach((json_t *)before, key, value)
	{
		const size_t used = strlen(names);
		if (json_given(request, key) == nullptr && !json_equal(value, json_object_get(after, key)))
			text_format(names + used, sizeof names - used, "%s%s", used > 0 ? ", " : "", key);
	}
	if (names[0] != '\0')
		json_array_append_new(warnings,
		                      json_sprintf("%s is replaced as a whole, and loses its omitted %s", subject, names));
}

static bool has_label(const json_t *list, const char *label)
{
	for (size_t i = 0; i < json_array_size(list); i++) {
		const char *other = document_item_label(json_array_get(list, i));
		if (other != nullptr && strcmp(other, label) == 0)
			return true;
	}
	return false;
}

void body_warn_of_losses(const char *subject, json_t *before, json_t *after, json_t *result)
{
	char text[DOCUMENT_CHANGE_BYTES] = "";
	for (void *at = json_object_iter(before); at != nullptr; at = json_object_iter_next(before, at)) {
		const char *field = json_object_iter_key(at);
		const json_t *old = json_object_iter_value(at);
		const json_t *kept = json_object_get(after, field);
		size_t n_lost = 0;
		for (size_t i = 0; i < json_array_size(old); i++) {
			const char *label = document_item_label(json_array_get(old, i));
			if (label == nullptr || has_label(kept, label))
				continue;
			if (n_lost++ == 0)
				prose_append(text, sizeof text, "%s%s: %s", text[0] != '\0' ? "; " : "", field, label);
			else
				prose_append(text, sizeof text, ", %s", label);
		}
	}
	json_auto_t *warnings =
		text[0] != '\0' ? json_pack("[o]", json_sprintf("%s no longer lists %s", subject, text)) : nullptr;
	body_add_warnings(result, warnings);
	json_decref(before);
	json_decref(after);
}
