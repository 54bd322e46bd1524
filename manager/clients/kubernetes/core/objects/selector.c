#include "manager/clients/kubernetes/core/objects/selector.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/base/text.h"

void kube_labels_fini(struct kube_labels *labels)
{
	memory_free(labels->items);
	*labels = (struct kube_labels){};
}

void kube_selector_fini(struct kube_selector *s)
{
	memory_free(s->terms);
	*s = (struct kube_selector){};
}

void kube_selectors_fini(struct kube_selectors *list)
{
	for (uint32_t i = 0; i < list->n; i++)
		kube_selector_fini(&list->items[i]);
	memory_free(list->items);
	*list = (struct kube_selectors){};
}

bool kube_label_is_reserved(const char *key)
{
	return strncmp(key, KUBE_RESERVED_LABELS, strlen(KUBE_RESERVED_LABELS)) == 0;
}

bool kube_selector_matches(const struct kube_selector *s, const struct kube_labels *labels)
{
	return selector_matches_all(s->terms, s->n, labels->items, labels->n);
}

bool kube_selectors_match(const struct kube_selectors *list, const struct kube_labels *labels)
{
	for (uint32_t i = 0; i < list->n; i++)
		if (kube_selector_matches(&list->items[i], labels))
			return true;
	return list->n == 0;
}

static bool format_term(const struct kube_selector *s, uint32_t i, char *buf, size_t size)
{
	const struct selector_term *t = &s->terms[i];
	const bool is_continued = i + 1 < s->n && t[1].continues_set;
	const char *comma = i > 0 ? "," : "";
	if (t->continues_set)
		return text_format(buf, size, ",%s%s", t->label.value, is_continued ? "" : ")");
	if (is_continued)
		return text_format(buf, size, "%s%s %s (%s", comma, t->label.key, t->is_negated ? "notin" : "in",
		                   t->label.value);
	if (t->has_value)
		return text_format(buf, size, "%s%s%s%s", comma, t->label.key, t->is_negated ? "!=" : "=", t->label.value);
	return text_format(buf, size, "%s%s%s", comma, t->is_negated ? "!" : "", t->label.key);
}

int kube_selector_format(const struct kube_selector *s, char *buf, size_t size, struct error *err)
{
	buf[0] = '\0';
	if (s->n > LIMIT_LABELS)
		return error_set(err, ERR_LIMIT, "must have at most %d labels and values, got %u", LIMIT_LABELS, s->n);
	for (uint32_t i = 0; i < s->n; i++) {
		const size_t n = strlen(buf);
		if (kube_label_is_reserved(s->terms[i].label.key))
			return error_set(err, ERR_INVALID,
			                 "must not use the label %s, because " KUBE_RESERVED_LABELS " is reserved",
			                 s->terms[i].label.key);
		if (!format_term(s, i, buf + n, size - n))
			return error_set(err, ERR_LIMIT, "must fit into %zu characters in the notation of kubectl --selector",
			                 size - 1);
	}
	return 0;
}
