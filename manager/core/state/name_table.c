#include "manager/core/state/name_table.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/base/sorted.h"
#include "common/base/text.h"

void name_table_fini(struct name_table *t)
{
	for (uint32_t i = 0; i < t->n; i++)
		memory_free(t->items[i]);
	memory_free(t->items);
	*t = (struct name_table){};
}

static int compare_name(const void *name, const void *item)
{
	return strcmp(name, *(void *const *)item);
}

void *name_table_lookup(const struct name_table *t, const char *name)
{
	void **at = sorted_lookup(name, t->items, t->n, sizeof *t->items, compare_name);
	return at != nullptr ? *at : nullptr;
}

void *name_table_insert(struct name_table *t, const char *name, size_t size)
{
	bool is_there;
	const uint32_t i = sorted_find(name, t->items, t->n, sizeof *t->items, compare_name, &is_there);
	if (is_there)
		return t->items[i];
	void **items = memory_grow(t->items, t->n, &t->capacity, sizeof *items);
	if (items == nullptr)
		return nullptr;
	t->items = items;
	char *item = memory_array(1, size);
	if (item == nullptr)
		return nullptr;
	text_copy(item, NAME_BYTES, name);
	memmove(items + i + 1, items + i, (t->n++ - i) * sizeof *items);
	items[i] = item;
	return item;
}

void name_table_remove(struct name_table *t, void *item)
{
	bool is_there;
	const uint32_t i = sorted_find(item, t->items, t->n, sizeof *t->items, compare_name, &is_there);
	memmove(t->items + i, t->items + i + 1, (--t->n - i) * sizeof *t->items);
	memory_free(item);
}
