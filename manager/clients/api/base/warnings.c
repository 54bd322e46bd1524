#include "manager/clients/api/base/warnings.h"

#include <string.h>

void warnings_append(json_t *result, json_t *sentence)
{
	if (sentence != nullptr && json_object_get(result, "warnings") == nullptr)
		json_object_set_new(result, "warnings", json_array());
	json_array_append_new(json_object_get(result, "warnings"), sentence);
}

json_t *warnings_subtract(const json_t *warnings, const json_t *known)
{
	json_auto_t *set = json_object();
	for (size_t i = 0; i < json_array_size(known); i++)
		json_object_set_new(set, json_string_value(json_array_get(known, i)), json_true());
	json_t *rest = json_array();
	for (size_t i = 0; i < json_array_size(warnings); i++) {
		const char *text = json_string_value(json_array_get(warnings, i));
		const char *space = strchr(text, ' ');
		const bool has_name = space != nullptr && space > text && space[-1] == ':';
		if (json_object_get(set, text) == nullptr && (!has_name || json_object_get(set, space + 1) == nullptr))
			json_array_append(rest, json_array_get(warnings, i));
	}
	return rest;
}

void warnings_merge(json_t *result, const json_t *warnings)
{
	json_auto_t *rest = warnings_subtract(warnings, json_object_get(result, "warnings"));
	for (size_t i = 0; i < json_array_size(rest); i++)
		warnings_append(result, json_incref(json_array_get(rest, i)));
}
