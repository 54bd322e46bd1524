// Searching arrays that are sorted by a key. Keys and items are compared as bsearch has it: negative when the key comes first. Unlike that, an
// array without items may be NULL.
#pragma once

#include <stddef.h>
#include <stdint.h>

typedef int (*sorted_compare_fn)(const void *key, const void *item);

// Returns the index at which the key belongs: that of the first item that does not come before the key, or n if all do.
// Sets *ret_found to whether that item has the key.
static inline uint32_t sorted_find(const void *key, const void *items, uint32_t n, size_t size,
                                   sorted_compare_fn compare, bool *ret_found)
{
	uint32_t low = 0;
	*ret_found = false;
	for (uint32_t high = n; low < high;) {
		uint32_t middle = low + (high - low) / 2;
		int order = compare(key, (const char *)items + middle * size);
		*ret_found |= order == 0;
		if (order > 0)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

// Returns the first item that has the key, or NULL.
static inline void *sorted_lookup(const void *key, const void *items, uint32_t n, size_t size,
                                  sorted_compare_fn compare)
{
	bool found;
	uint32_t i = sorted_find(key, items, n, size, compare, &found);
	return found ? (char *)(uintptr_t)items + i * size : nullptr;
}
