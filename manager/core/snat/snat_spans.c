#include "manager/core/snat/snat_spans.h"

#include <string.h>

#include "common/base/memory.h"

int snat_splice(struct snat_array array, uint32_t i, uint32_t n_old, const void *added, uint32_t n_new)
{
	const size_t size = array.item_bytes;
	const uint32_t n = *array.n - n_old + n_new;
	const uint32_t most = n > *array.n ? n : *array.n;
	char *items;
	if (most == 0)
		return 0;
	memcpy(&items, array.items, sizeof items);
	if (most > *array.capacity || most < *array.capacity / 4) {
		const uint32_t capacity = most + most / 8 + 1;
		char *resized = memory_resize(items, capacity, size);
		if (resized != nullptr) {
			items = resized;
			memcpy(array.items, &items, sizeof items);
			*array.capacity = capacity;
		} else if (most > *array.capacity) {
			return ERR_NO_MEMORY;
		}
	}
	if (n_old != n_new)
		memmove(items + (i + n_new) * size, items + (i + n_old) * size, (*array.n - i - n_old) * size);
	if (n_new > 0)
		memcpy(items + i * size, added, n_new * size);
	*array.n = n;
	return 0;
}

void snat_spans_fini(struct snat_spans *set)
{
	memory_free(set->items);
	*set = (struct snat_spans){};
}

int snat_spans_copy(const struct snat_spans *set, struct snat_spans *ret_copy)
{
	*ret_copy = (struct snat_spans){};
	return SNAT_SPLICE(ret_copy, 0, 0, set->items, set->n);
}

bool snat_spans_equal(const struct snat_spans *a, const struct snat_spans *b)
{
	return a->n == b->n && (a->n == 0 || memcmp(a->items, b->items, a->n * sizeof *a->items) == 0);
}

uint32_t snat_spans_count(const struct snat_spans *set)
{
	uint32_t n = 0;
	for (uint32_t i = 0; i < set->n; i++)
		n += snat_span_length(set->items[i]);
	return n;
}

uint32_t snat_spans_find(const struct snat_spans *set, uint32_t range)
{
	uint32_t low = 0;
	for (uint32_t high = set->n; low < high;) {
		const uint32_t middle = (low + high) / 2;
		if (set->items[middle].end <= range)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

bool snat_spans_has(const struct snat_spans *set, uint32_t range)
{
	const uint32_t i = snat_spans_find(set, range);
	return i < set->n && set->items[i].first <= range;
}

bool snat_spans_clip(const struct snat_spans *set, struct snat_span *span)
{
	const uint32_t i = snat_spans_find(set, span->first);
	if (i == set->n)
		return false;
	const bool is_inside = set->items[i].first <= span->first;
	const uint16_t end = is_inside ? set->items[i].end : set->items[i].first;
	if (end < span->end)
		span->end = end;
	return is_inside;
}

int snat_spans_insert(struct snat_spans *set, struct snat_span span)
{
	if (span.first == span.end)
		return 0;
	const uint32_t i = span.first == 0 ? 0 : snat_spans_find(set, span.first - 1u);
	uint32_t k = i;
	for (; k < set->n && set->items[k].first <= span.end; k++) {
		if (set->items[k].first < span.first)
			span.first = set->items[k].first;
		if (set->items[k].end > span.end)
			span.end = set->items[k].end;
	}
	return SNAT_SPLICE(set, i, k - i, &span, 1);
}

int snat_spans_remove(struct snat_spans *set, struct snat_span span)
{
	struct snat_span rest[2];
	uint32_t n_rest = 0;
	const uint32_t i = snat_spans_find(set, span.first);
	uint32_t k = i;
	while (k < set->n && set->items[k].first < span.end)
		k++;
	if (k == i || span.first == span.end)
		return 0;
	if (set->items[i].first < span.first)
		rest[n_rest++] = snat_span_of(set->items[i].first, span.first);
	if (set->items[k - 1].end > span.end)
		rest[n_rest++] = snat_span_of(span.end, set->items[k - 1].end);
	return SNAT_SPLICE(set, i, k - i, rest, n_rest);
}
