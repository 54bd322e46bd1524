#include "manager/clients/kubernetes/api/answer.h"

#include <stdcountof.h>
#include <string.h>

json_t *kube_answer_parse(const struct kube_text *text, struct error *err)
{
	// Any user can put \u0000 into an annotation. That must not make the whole collection unreadable.
	json_error_t problem;
	json_t *root = json_loadb(text->n > 0 ? text->bytes : "", text->n, JSON_ALLOW_NUL, &problem);
	if (json_is_object(root))
		return root;
	error_set(err, ERR_MALFORMED, "the answer is not a JSON object: %s",
	          root == nullptr ? problem.text : "it is a list");
	json_decref(root);
	return nullptr;
}

const char *kube_answer_text(const json_t *object, const char *key)
{
	const char *text = json_string_value(json_object_get(object, key));
	return text != nullptr ? text : "";
}

const char *kube_answer_metadata(const json_t *object, const char *key)
{
	return kube_answer_text(json_object_get(object, "metadata"), key);
}

bool kube_answer_is_node_down(const json_t *node)
{
	const json_t *conditions = json_object_get(json_object_get(node, "status"), "conditions");
	for (size_t i = 0; i < json_array_size(conditions); i++)
		if (strcmp(kube_answer_text(json_array_get(conditions, i), "type"), "Ready") == 0)
			return strcmp(kube_answer_text(json_array_get(conditions, i), "status"), "Unknown") == 0;
	return false;
}

int kube_answer_check_item(const json_t *item, struct error *err)
{
	return kube_answer_metadata(item, "name")[0] != '\0' ? 0 : error_set(err, ERR_MALFORMED, "an object has no name");
}

int kube_answer_check_page(const json_t *page, const char *kind, size_t n_items, struct error *err)
{
	const char *found = kube_answer_text(page, "kind");
	if (strncmp(found, kind, strlen(kind)) != 0 || strcmp(found + strlen(kind), "List") != 0)
		return error_set(err, ERR_MALFORMED, "the answer is not a %sList: its kind is \"%.64s\"", kind, found);
	const json_t *items = json_object_get(page, "items");
	if (!(json_is_array(items) || json_is_null(items)) || json_array_size(items) != n_items)
		return error_set(err, ERR_MALFORMED, "the list's items are missing or are not objects");
	const json_t *metadata = json_object_get(page, "metadata");
	const json_t *next = json_object_get(metadata, "continue");
	const bool has_more = json_integer_value(json_object_get(metadata, "remainingItemCount")) > 0 ||
	                      (next != nullptr && !json_is_null(next) && !json_is_string(next));
	if (has_more && kube_answer_text(metadata, "continue")[0] == '\0')
		return error_set(err, ERR_MALFORMED, "the list is incomplete, but has no valid continue token");
	return 0;
}

int kube_answer_check_event(const json_t *event, const char *kind, enum kube_watch_type *ret_type, struct error *err)
{
	static const struct {
		const char *name;
		enum kube_watch_type type;
	} types[] = {
		{ "ADDED", KUBE_WATCH_CHANGED },     { "MODIFIED", KUBE_WATCH_CHANGED }, { "DELETED", KUBE_WATCH_DELETED },
		{ "BOOKMARK", KUBE_WATCH_BOOKMARK }, { "ERROR", KUBE_WATCH_ERROR },
	};
	const char *name = kube_answer_text(event, "type");
	const json_t *object = json_object_get(event, "object");
	const char *found = kube_answer_text(object, "kind");
	for (size_t i = 0; i < countof(types); i++) {
		if (strcmp(name, types[i].name) != 0)
			continue;
		*ret_type = types[i].type;
		if (*ret_type == KUBE_WATCH_BOOKMARK || *ret_type == KUBE_WATCH_ERROR)
			return 0;
		if (found[0] != '\0' && strcmp(found, kind) != 0)
			return error_set(err, ERR_MALFORMED, "an event is about the kind \"%.64s\"", found);
		return kube_answer_check_item(object, err);
	}
	return error_set(err, ERR_MALFORMED, "an event has the unknown type \"%.64s\"", name);
}

enum kube_failure kube_answer_failure(int64_t code, const json_t *status)
{
	if (code == 410 || strstr(kube_answer_text(status, "message"), "Too large resource version") != nullptr)
		return KUBE_FAILURE_GONE;
	return code == 400 || code == 422 ? KUBE_FAILURE_UNUSABLE : KUBE_FAILURE_REFUSED;
}

uint32_t kube_answer_retry_ms(int64_t seconds)
{
	return seconds < 0 ? 0 : (uint32_t)(seconds < KUBE_RETRY_AFTER_MAX_S ? seconds : KUBE_RETRY_AFTER_MAX_S) * 1000;
}
