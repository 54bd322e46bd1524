// A sorted paged array that owns a copy of each item. Items are their own keys.
// The functions are inline, so that the comparison is compiled into the search.
#pragma once

#include <string.h>

#include "common/base/memory.h"
#include "common/base/paged_array.h"
#include "common/base/yield.h"

static inline void owned_array_fini(struct paged_array *a)
{
	for (uint32_t i = 0; i < a->n; i++)
		memory_free(paged_array_at(a, i));
	paged_array_fini(a);
}

// Returns the index of the first item that is not below the key.
static inline uint32_t owned_array_seek(const struct paged_array *a, const void *key, sorted_compare_fn compare)
{
	void *found;
	return paged_array_find(a, key, compare, &found);
}

// Returns the i-th item, or NULL if `i` lies beyond the last one.
static inline const void *owned_array_at(const struct paged_array *a, uint32_t i)
{
	return i < a->n ? paged_array_at(a, i) : nullptr;
}

// Inserts a copy of the item, or overwrites the item that has the same key.
// Returns ERR_NO_MEMORY and changes nothing if out of memory.
NODISCARD static inline int owned_array_put(struct paged_array *a, const void *item, size_t size,
                                            sorted_compare_fn compare)
{
	void *copy;
	yield_point();
	const uint32_t i = paged_array_find(a, item, compare, &copy);
	if (copy != nullptr) {
		memcpy(copy, item, size);
		return 0;
	}
	copy = memory_copy(item, size);
	if (copy != nullptr && paged_array_insert(a, i, copy) == 0)
		return 0;
	memory_free(copy);
	return ERR_NO_MEMORY;
}

// Removes and frees the first item with this key. Returns false if there is none.
static inline bool owned_array_remove(struct paged_array *a, const void *key, sorted_compare_fn compare)
{
	void *found;
	yield_point();
	const uint32_t i = paged_array_find(a, key, compare, &found);
	if (found == nullptr)
		return false;
	paged_array_remove(a, i);
	memory_free(found);
	return true;
}
