#include "manager/clients/cli/kubernetes/metallb/translation.h"

#include <stdarg.h>

#include "common/base/scope.h"
#include "manager/clients/kubernetes/decode/selector.h"

void translation_note(struct translation *t, enum note_weight weight, const char *format, ...)
{
	va_list args;
	va_start(args, format);
	json_auto_t *text = json_vsprintf(format, args);
	va_end(args);
	if (text != nullptr)
		json_array_append_new(t->result->notes, json_sprintf("%s %s: %s", json_get_text(t->object, "kind"),
		                                                     metallb_name_of(t->object), json_string_value(text)));
	t->result->is_incomplete |= weight == NOTE_INCOMPLETE;
}

static bool was_read(const struct json_reader *r, const char *field)
{
	for (uint32_t i = 0; i < r->n_seen; i++)
		if (strcmp(r->seen[i], field) == 0)
			return true;
	return false;
}

static bool is_set(const json_t *value)
{
	if (json_is_number(value))
		return !json_is_zero(value);
	return json_is_true(value) || json_string_length(value) + json_array_size(value) + json_object_size(value) > 0;
}

void translation_note_unread(struct translation *t, const struct json_reader *r)
{
	for (void *at = json_object_iter(r->object); at != nullptr; at = json_object_iter_next(r->object, at))
		if (!was_read(r, json_object_iter_key(at)) && is_set(json_object_iter_value(at)))
			translation_note(t, NOTE_REMARK, "%s%s has no equivalent", r->path, json_object_iter_key(at));
}

static void check_ascii(struct json_reader *r, const char *field, const char *text)
{
	for (; text != nullptr && *text != '\0'; text++)
		if (*text < ' ' || *text > '~')
			json_reader_fail(r, field, "must have only printable ASCII characters");
}

json_t *translation_read_text(struct json_reader *r, const char *field)
{
	json_t *value = json_reader_value(r, field, false);
	if (value != nullptr && !json_is_string(value))
		json_reader_fail(r, field, "must be a string");
	check_ascii(r, field, json_string_value(value));
	return json_string_length(value) > 0 ? value : nullptr;
}

json_t *translation_read_texts(struct json_reader *r, const char *field)
{
	json_t *list = json_reader_array(r, field, false);
	for (size_t i = 0; i < json_array_size(list); i++)
		check_ascii(r, field, json_reader_element(r, field, list, i));
	return r->err->code == 0 && json_array_size(list) > 0 ? list : nullptr;
}

json_t *translation_read_selectors(struct json_reader *r, const char *field)
{
	SCOPED(kube_selectors_fini) struct kube_selectors selectors = {};
	kube_selectors_read(r, field, &selectors);
	return selectors.n > 0 && r->err->code == 0 ? json_object_get(r->object, field) : nullptr;
}

json_t *translation_read_number(struct json_reader *r, const char *field, uint64_t most)
{
	uint64_t value = 0;
	json_reader_u64_or(r, field, 0, most, &value);
	return value != 0 ? json_integer((json_int_t)value) : nullptr;
}

bool translation_selects(json_t *parent, const char *field, const json_t *object)
{
	struct error err = {};
	struct json_reader r;
	SCOPED(kube_selectors_fini) struct kube_selectors selectors = {};
	SCOPED(kube_labels_fini) struct kube_labels labels = {};
	json_reader_init(&r, parent, "", &err);
	kube_selectors_read(&r, field, &selectors);
	if (err.code != 0 || kube_labels_decode(object, &labels) != 0)
		return false;
	return kube_selectors_match(&selectors, &labels);
}
