// An unordered array with a hash index. Each item begins with its key, which is compared byte by byte.
//
// An insertion appends, and a removal moves the last item into the gap; either ends all pointers to items. Both cost O(1), amortised.
// Memory: the items, and 8 to 16 bytes for each. Threads: one owner, or only readers.
#pragma once

#include <stddef.h>
#include <stdint.h>

struct keyed_array {
	uint32_t key_bytes; // a multiple of 4
	uint32_t item_bytes;
	uint32_t n;
	uint32_t capacity;
	void *items;
	uint32_t mask;
	uint32_t *index; // open addressing, at most half full: an item's position plus 1; 0: free
};

// An empty array of `type`, whose first member is `key`.
#define KEYED_ARRAY(type, key) ((struct keyed_array){ .key_bytes = sizeof((type *)0)->key, .item_bytes = sizeof(type) })

// Frees the memory, and leaves an empty array.
void keyed_array_fini(struct keyed_array *a);

// Returns the item with this key, or NULL if there is none.
void *keyed_array_lookup(const struct keyed_array *a, const void *key);

// Returns the item with this key, and first inserts it if there is none. A new item is all 0 behind the key. Returns
// NULL and changes no item if out of memory.
void *keyed_array_put(struct keyed_array *a, const void *key);

// Removes the item with this key, if there is one.
void keyed_array_remove(struct keyed_array *a, const void *key);

static inline void *keyed_array_at(const struct keyed_array *a, uint32_t i)
{
	return (char *)a->items + (size_t)i * a->item_bytes;
}
