#include "manager/clients/documents/yaml_print.h"

#include <ctype.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <yaml.h>

#include "common/base/text.h"

// The list includes the words that only YAML 1.1 reads as booleans.
bool yaml_is_plain_word(const char *text)
{
	static const char *const words[] = { "y", "n", "yes", "no", "on", "off", "true", "false", "null" };
	for (size_t i = 0; i < countof(words); i++)
		if (strcasecmp(text, words[i]) == 0)
			return false;
	return isalpha((unsigned char)text[0]) && text_is_name(text);
}

// An IPv4 address has more dots than a number, so it needs no quotes either.
static bool is_plain(const char *text)
{
	const bool is_dotted = text[strspn(text, "0123456789./")] == '\0' && strchr(text, '.') != strrchr(text, '.');
	return yaml_is_plain_word(text) || (is_dotted && isdigit((unsigned char)text[0]));
}

static bool emit_scalar(yaml_emitter_t *emitter, const char *text, bool is_quoted)
{
	yaml_event_t event;
	const yaml_scalar_style_t style = is_quoted ? YAML_DOUBLE_QUOTED_SCALAR_STYLE : YAML_PLAIN_SCALAR_STYLE;
	return yaml_scalar_event_initialize(&event, nullptr, nullptr, (yaml_char_t *)text, -1, true, true, style) &&
	       yaml_emitter_emit(emitter, &event);
}

static bool emit_value(yaml_emitter_t *emitter, const json_t *value);

static bool emit_object(yaml_emitter_t *emitter, json_t *object)
{
	yaml_event_t event;
	bool ok = yaml_mapping_start_event_initialize(&event, nullptr, nullptr, true, YAML_BLOCK_MAPPING_STYLE) &&
	          yaml_emitter_emit(emitter, &event);
	for (void *at = json_object_iter(object); ok && at != nullptr; at = json_object_iter_next(object, at)) {
		const char *key = json_object_iter_key(at);
		ok = emit_scalar(emitter, key, !is_plain(key)) && emit_value(emitter, json_object_iter_value(at));
	}
	return ok && yaml_mapping_end_event_initialize(&event) && yaml_emitter_emit(emitter, &event);
}

static bool emit_list(yaml_emitter_t *emitter, const json_t *list)
{
	yaml_event_t event;
	bool ok = yaml_sequence_start_event_initialize(&event, nullptr, nullptr, true, YAML_BLOCK_SEQUENCE_STYLE) &&
	          yaml_emitter_emit(emitter, &event);
	for (size_t i = 0; ok && i < json_array_size(list); i++)
		ok = emit_value(emitter, json_array_get(list, i));
	return ok && yaml_sequence_end_event_initialize(&event) && yaml_emitter_emit(emitter, &event);
}

static bool emit_value(yaml_emitter_t *emitter, const json_t *value)
{
	if (json_is_object(value))
		return emit_object(emitter, (json_t *)value);
	if (json_is_array(value))
		return emit_list(emitter, value);
	if (json_is_string(value))
		return emit_scalar(emitter, json_string_value(value), !is_plain(json_string_value(value)));
	char *text = json_dumps(value, JSON_ENCODE_ANY);
	const bool ok = text != nullptr && emit_scalar(emitter, text, false);
	free(text);
	return ok;
}

bool yaml_print(const json_t *value, FILE *out)
{
	yaml_emitter_t emitter;
	yaml_event_t event;
	if (!yaml_emitter_initialize(&emitter))
		return false;
	yaml_emitter_set_output_file(&emitter, out);
	yaml_emitter_set_width(&emitter, -1);
	yaml_emitter_set_unicode(&emitter, true);
	bool ok = yaml_stream_start_event_initialize(&event, YAML_UTF8_ENCODING) && yaml_emitter_emit(&emitter, &event);
	ok = ok && yaml_document_start_event_initialize(&event, nullptr, nullptr, nullptr, true) &&
	     yaml_emitter_emit(&emitter, &event);
	ok = ok && emit_value(&emitter, value);
	ok = ok && yaml_document_end_event_initialize(&event, true) && yaml_emitter_emit(&emitter, &event);
	yaml_emitter_delete(&emitter);
	return ok;
}
