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

void paged_array_fini(struct paged_array *a); // leaves an empty array
void *paged_array_at(const struct paged_array *a, uint32_t i);
void paged_array_set(struct paged_array *a, uint32_t i, void *item);
void paged_array_remove(struct paged_array *a, uint32_t i);

// Inserts before item i, or at the end if i is n. ERR_NO_MEMORY: the items are as they were.
NODISCARD int paged_array_insert(struct paged_array *a, uint32_t i, void *item);

// Copies the pointers. ERR_NO_MEMORY.
NODISCARD int paged_array_copy(const struct paged_array *a, struct paged_array *ret_copy);

// As sorted_find: `compare` gets the address of a pointer. *ret_item is the first item with the key, or NULL.
static inline uint32_t paged_array_find(const struct paged_array *a, const void *key, sorted_compare_fn compare,
                                        void **ret_item)
{
	*ret_item = NULL;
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
