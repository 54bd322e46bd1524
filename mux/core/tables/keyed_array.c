#include "mux/core/tables/keyed_array.h"

#include <string.h>

#include "common/base/bytes.h"
#include "common/base/hash.h"
#include "common/base/memory.h"

void keyed_array_fini(struct keyed_array *a)
{
	memory_free(a->items);
	memory_free(a->index);
	*a = (struct keyed_array){ .key_bytes = a->key_bytes, .item_bytes = a->item_bytes };
}

static uint32_t home_of(const struct keyed_array *a, const uint8_t *key)
{
	uint64_t hash = 0;
	for (uint32_t i = 0; i < a->key_bytes; i += 4)
		hash = (hash ^ load32(key + i)) * 0x9e3779b97f4a7c15ULL;
	return (uint32_t)hash_mix64(hash) & a->mask;
}

// Returns the key's place in the index, or the free place that the key would take.
static uint32_t place_of(const struct keyed_array *a, const void *key)
{
	uint32_t i = home_of(a, key);
	while (a->index[i] != 0 && memcmp(keyed_array_at(a, a->index[i] - 1), key, a->key_bytes) != 0)
		i = (i + 1) & a->mask;
	return i;
}

void *keyed_array_lookup(const struct keyed_array *a, const void *key)
{
	const uint32_t found = a->n == 0 ? 0 : a->index[place_of(a, key)];
	return found == 0 ? nullptr : keyed_array_at(a, found - 1);
}

static bool grow_array(struct keyed_array *a)
{
	const uint32_t capacity = a->capacity == 0 ? 4 : 2 * a->capacity;
	uint32_t *index = memory_array(2 * (size_t)capacity, sizeof *index);
	void *items = index == nullptr ? nullptr : memory_resize(a->items, capacity, a->item_bytes);
	if (items == nullptr) {
		memory_free(index);
		return false;
	}
	memory_free(a->index);
	a->items = items;
	a->capacity = capacity;
	a->index = index;
	a->mask = 2 * capacity - 1;
	for (uint32_t i = 0; i < a->n; i++)
		index[place_of(a, keyed_array_at(a, i))] = i + 1;
	return true;
}

void *keyed_array_put(struct keyed_array *a, const void *key)
{
	void *item = keyed_array_lookup(a, key);
	if (item != nullptr || (a->n == a->capacity && !grow_array(a)))
		return item;
	item = keyed_array_at(a, a->n++);
	memset(item, 0, a->item_bytes);
	memcpy(item, key, a->key_bytes);
	a->index[place_of(a, key)] = a->n;
	return item;
}

// Entries behind the hole move up, so that no search ends before its key (Knuth, volume 3, 6.4, algorithm R).
void keyed_array_remove(struct keyed_array *a, const void *key)
{
	if (keyed_array_lookup(a, key) == nullptr)
		return;
	uint32_t hole = place_of(a, key);
	const uint32_t gap = a->index[hole] - 1;
	for (uint32_t i = (hole + 1) & a->mask; a->index[i] != 0; i = (i + 1) & a->mask) {
		if (((i - home_of(a, keyed_array_at(a, a->index[i] - 1))) & a->mask) < ((i - hole) & a->mask))
			continue;
		a->index[hole] = a->index[i];
		hole = i;
	}
	a->index[hole] = 0;
	if (gap == --a->n)
		return;
	a->index[place_of(a, keyed_array_at(a, a->n))] = gap + 1;
	memcpy(keyed_array_at(a, gap), keyed_array_at(a, a->n), a->item_bytes);
}
