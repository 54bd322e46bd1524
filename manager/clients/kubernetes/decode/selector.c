#include "manager/clients/kubernetes/decode/selector.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/base/text.h"

static bool make_label(const char *key, const char *value, struct label *l)
{
	*l = (struct label){};
	return value != nullptr && text_copy(l->key, sizeof l->key, key) && text_copy(l->value, sizeof l->value, value) &&
	       labels_validate(l, 1, nullptr) == 0;
}

int kube_labels_decode(const json_t *object, struct kube_labels *ret_labels)
{
	json_t *map = json_object_get(json_object_get(object, "metadata"), "labels");
	*ret_labels = (struct kube_labels){};
	if (json_object_size(map) == 0)
		return 0;
	struct label *items = memory_array(json_object_size(map), sizeof *items);
	if (items == nullptr)
		return ERR_NO_MEMORY;
	uint32_t n = 0;
	for (void *at = json_object_iter(map); at != nullptr; at = json_object_iter_next(map, at))
		if (make_label(json_object_iter_key(at), json_string_value(json_object_iter_value(at)), &items[n]))
			n++;
	*ret_labels = (struct kube_labels){ n, items };
	return labels_validate(items, n, nullptr); // it only sorts them
}

static void read_match_labels(struct json_reader *r, json_t *map, struct kube_selector *s)
{
	char text[JSON_DESCRIPTION_BYTES];
	for (void *at = json_object_iter(map); at != nullptr; at = json_object_iter_next(map, at)) {
		const json_t *value = json_object_iter_value(at);
		struct selector_term *t = &s->terms[s->n++];
		t->has_value = true;
		if (!make_label(json_object_iter_key(at), json_string_value(value), &t->label))
			json_reader_fail(r, "matchLabels",
			                 "%.70s: must be a label's key of up to %d characters with its value as a string, got %s",
			                 json_object_iter_key(at), LABEL_KEY_BYTES - 1, json_describe(value, text));
	}
}

static void read_expression(struct json_reader *r, struct kube_selector *s)
{
	char name[NAME_BYTES] = "";
	struct selector_term first = {};
	json_reader_string(r, "key", first.label.key, sizeof first.label.key);
	json_reader_string(r, "operator", name, sizeof name);
	const json_t *values = json_reader_array(r, "values", false);
	first.has_value = strcmp(name, "In") == 0 || strcmp(name, "NotIn") == 0;
	first.is_negated = strcmp(name, "NotIn") == 0 || strcmp(name, "DoesNotExist") == 0;
	if (!label_is_word(first.label.key))
		json_reader_fail(r, "key", LABEL_WORD_RULE ", got \"%s\"", first.label.key);
	if (!first.has_value && !first.is_negated && strcmp(name, "Exists") != 0)
		json_reader_fail(r, "operator", "must be In, NotIn, Exists or DoesNotExist, got \"%s\"", name);
	if (first.has_value != (json_array_size(values) > 0))
		json_reader_fail(r, "values", "must %sbe empty with the operator %s", first.has_value ? "not " : "", name);
	if (!first.has_value)
		s->terms[s->n++] = first;
	for (size_t i = 0; i < json_array_size(values); i++) {
		const char *value = json_reader_element(r, "values", values, i);
		struct selector_term *t = &s->terms[s->n++];
		*t = first;
		t->continues_set = i > 0;
		if (value != nullptr && !make_label(first.label.key, value, &t->label))
			json_reader_fail(r, "values", "must be values of labels, got \"%.70s\"", value);
	}
}

static int read_selector(json_t *object, const char *path, struct kube_selector *s, struct error *err)
{
	struct json_reader r;
	json_reader_init(&r, object, path, err);
	json_t *map = json_reader_object(&r, "matchLabels", false);
	const json_t *expressions = json_reader_array(&r, "matchExpressions", false);
	size_t most = json_object_size(map);
	for (size_t i = 0; i < json_array_size(expressions); i++)
		most += 1 + json_array_size(json_object_get(json_array_get(expressions, i), "values"));
	s->terms = memory_array(most, sizeof *s->terms);
	if (s->terms == nullptr)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	read_match_labels(&r, map, s);
	for (size_t i = 0; i < json_array_size(expressions); i++) {
		char item_path[JSON_PATH_BYTES];
		struct json_reader item;
		json_reader_init(&item, json_array_get(expressions, i),
		                 json_reader_path(&r, "matchExpressions", (int)i, item_path), err);
		read_expression(&item, s);
		if (json_reader_finish(&item) != 0)
			break;
	}
	return json_reader_finish(&r);
}

void kube_selector_read(struct json_reader *r, const char *field, struct kube_selector *ret_selector)
{
	char path[JSON_PATH_BYTES];
	json_t *object = json_reader_object(r, field, false);
	*ret_selector = (struct kube_selector){};
	if (object != nullptr)
		(void)read_selector(object, json_reader_path(r, field, -1, path), ret_selector, r->err);
}

void kube_selectors_read(struct json_reader *r, const char *field, struct kube_selectors *ret_list)
{
	char path[JSON_PATH_BYTES];
	const json_t *list = json_reader_array(r, field, false);
	*ret_list = (struct kube_selectors){};
	if (json_array_size(list) == 0)
		return;
	ret_list->items = memory_array(json_array_size(list), sizeof *ret_list->items);
	if (ret_list->items == nullptr) {
		(void)error_set(r->err, ERR_NO_MEMORY, "out of memory");
		return;
	}
	ret_list->n = (uint32_t)json_array_size(list);
	for (uint32_t i = 0; i < ret_list->n; i++)
		(void)read_selector(json_array_get(list, i), json_reader_path(r, field, (int)i, path), &ret_list->items[i],
		                    r->err);
}
