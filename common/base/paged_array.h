// An array of pointers in pages, so that an insertion or removal moves one page at most. The caller keeps it sorted, and owns the items.
//
// Cost: O(log n) for an access; a change also adds to one number for each later page. All 0 is an empty array. Threads: one owner, or only readers.
#pragma once

#include "common/base/error.h"
#include "common/base/sorted.h"

#define PAGED_ARRAY_PAGE 1024 // items

struct array_page {
	uint32_t n; // never 0
	uint32_t capacity;
	void **items;
};

struct paged_array {
	uint32_t n;
	uint32_t n_pages;
	struct array_page *pages;
	uint32_t *starts; // the index of each page's first item
};

// Frees the pages, but not the items, and leaves an empty array.
void paged_array_fini(struct paged_array *a);
void *paged_array_at(const struct paged_array *a, uint32_t i);
void paged_array_set(struct paged_array *a, uint32_t i, void *item);
void paged_array_remove(struct paged_array *a, uint32_t i);

// Inserts `item` before index i, or at the end if i is a->n. Returns ERR_NO_MEMORY, with the items unchanged, if out of
// memory.
NODISCARD int paged_array_insert(struct paged_array *a, uint32_t i, void *item);

// Makes a new array with the same pointers. Returns ERR_NO_MEMORY if out of memory.
NODISCARD int paged_array_copy(const struct paged_array *a, struct paged_array *ret_copy);

// Returns the index of the first item that does not come before the key, as sorted_find does. Sets *ret_item to the
// first item with the key, or to NULL. `compare` gets the address of a pointer.
static inline uint32_t paged_array_find(const struct paged_array *a, const void *key, sorted_compare_fn compare,
                                        void **ret_item)
{
	*ret_item = nullptr;
	if (a->n == 0)
		return 0;
	uint32_t p = 0;
	for (uint32_t high = a->n_pages - 1; p < high;) {
		const uint32_t middle = (p + high) / 2;
		if (compare(key, &a->pages[middle].items[a->pages[middle].n - 1]) > 0)
			p = middle + 1;
		else
			high = middle;
	}
	bool found;
	const uint32_t i = sorted_find(key, a->pages[p].items, a->pages[p].n, sizeof(void *), compare, &found);
	if (found)
		*ret_item = a->pages[p].items[i];
	return a->starts[p] + i;
}

static inline void *paged_array_lookup(const struct paged_array *a, const void *key, sorted_compare_fn compare)
{
	void *item;
	(void)paged_array_find(a, key, compare, &item);
	return item;
}
