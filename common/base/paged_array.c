#include "common/base/paged_array.h"

#include <string.h>

#include "common/base/check.h"
#include "common/base/memory.h"
#include "common/base/scope.h"

void paged_array_fini(struct paged_array *a)
{
	for (uint32_t p = 0; p < a->n_pages; p++)
		memory_free(a->pages[p].items);
	memory_free(a->pages);
	memory_free(a->starts);
	*a = (struct paged_array){};
}

static uint32_t page_of(const struct paged_array *a, uint32_t i)
{
	uint32_t p = 0;
	for (uint32_t n = a->n_pages; n > 1; n -= n / 2)
		if (a->starts[p + n / 2] <= i)
			p += n / 2;
	return p;
}

static void **slot_of(const struct paged_array *a, uint32_t i)
{
	CHECK(i < a->n);
	const uint32_t p = page_of(a, i);
	return &a->pages[p].items[i - a->starts[p]];
}

void *paged_array_at(const struct paged_array *a, uint32_t i)
{
	return *slot_of(a, i);
}

void paged_array_set(struct paged_array *a, uint32_t i, void *item)
{
	*slot_of(a, i) = item;
}

// Updates the counts, and the starts of the later pages, after page p has gained or lost an item.
static void adjust_counts(struct paged_array *a, uint32_t p, int step)
{
	a->n += (uint32_t)step;
	a->pages[p].n += (uint32_t)step;
	for (uint32_t *start = a->starts + p + 1, *end = a->starts + a->n_pages; start < end; start++)
		*start += (uint32_t)step;
}

static int add_page(struct paged_array *a, uint32_t p, uint32_t start, uint32_t capacity)
{
	struct array_page *pages = memory_resize(a->pages, a->n_pages + 1, sizeof *pages);
	if (pages == nullptr)
		return ERR_NO_MEMORY;
	a->pages = pages;
	uint32_t *starts = memory_resize(a->starts, a->n_pages + 1, sizeof *starts);
	if (starts == nullptr)
		return ERR_NO_MEMORY;
	a->starts = starts;
	void **items = memory_resize(nullptr, capacity, sizeof *items);
	if (items == nullptr)
		return ERR_NO_MEMORY;
	memmove(pages + p + 1, pages + p, (a->n_pages - p) * sizeof *pages);
	memmove(starts + p + 1, starts + p, (a->n_pages - p) * sizeof *starts);
	pages[p] = (struct array_page){ .capacity = capacity, .items = items };
	starts[p] = start;
	a->n_pages++;
	return 0;
}

// Moves the items of page p from `keep` on to a new page.
static int split_page(struct paged_array *a, uint32_t p, uint32_t keep)
{
	TRY(add_page(a, p + 1, a->starts[p] + keep, PAGED_ARRAY_PAGE));
	struct array_page *page = &a->pages[p];
	page[1].n = page->n - keep;
	page->n = keep;
	memcpy(page[1].items, page->items + keep, page[1].n * sizeof *page->items);
	return 0;
}

int paged_array_insert(struct paged_array *a, uint32_t i, void *item)
{
	CHECK(i <= a->n);
	if (a->n_pages == 0)
		TRY(add_page(a, 0, 0, 8));
	uint32_t p = page_of(a, i);
	if (a->pages[p].n == PAGED_ARRAY_PAGE) {
		// Items that come in order, as a snapshot's do, leave full pages behind.
		TRY(split_page(a, p, i == a->n ? PAGED_ARRAY_PAGE : PAGED_ARRAY_PAGE / 2));
		p += i >= a->starts[p + 1];
	}
	struct array_page *page = &a->pages[p];
	void **items = memory_grow(page->items, page->n, &page->capacity, sizeof *items);
	if (items == nullptr)
		return ERR_NO_MEMORY;
	const uint32_t at = i - a->starts[p];
	memmove(items + at + 1, items + at, (page->n - at) * sizeof *items);
	items[at] = item;
	page->items = items;
	adjust_counts(a, p, 1);
	return 0;
}

static void drop_page(struct paged_array *a, uint32_t p)
{
	memory_free(a->pages[p].items);
	a->n_pages--;
	memmove(a->pages + p, a->pages + p + 1, (a->n_pages - p) * sizeof *a->pages);
	memmove(a->starts + p, a->starts + p + 1, (a->n_pages - p) * sizeof *a->starts);
}

// Joins pages p and p + 1 if they fill half a page at most. This bounds the memory of an array that has shrunk.
static void join_pages(struct paged_array *a, uint32_t p)
{
	if (p + 1 >= a->n_pages || a->pages[p].n + a->pages[p + 1].n > PAGED_ARRAY_PAGE / 2)
		return;
	struct array_page *page = &a->pages[p];
	memcpy(page->items + page->n, page[1].items, page[1].n * sizeof *page->items);
	page->n += page[1].n;
	drop_page(a, p + 1);
}

void paged_array_remove(struct paged_array *a, uint32_t i)
{
	CHECK(i < a->n);
	const uint32_t p = page_of(a, i);
	const uint32_t at = i - a->starts[p];
	const struct array_page *page = &a->pages[p];
	adjust_counts(a, p, -1);
	memmove(page->items + at, page->items + at + 1, (page->n - at) * sizeof *page->items);
	if (page->n == 0)
		drop_page(a, p);
	join_pages(a, p);
	if (p > 0)
		join_pages(a, p - 1);
}

int paged_array_copy(const struct paged_array *a, struct paged_array *ret_copy)
{
	SCOPED(paged_array_fini) struct paged_array copy = { .n = a->n };
	for (uint32_t p = 0; p < a->n_pages; p++) {
		TRY(add_page(&copy, p, a->starts[p], a->pages[p].capacity));
		copy.pages[p].n = a->pages[p].n;
		memcpy(copy.pages[p].items, a->pages[p].items, a->pages[p].n * sizeof(void *));
	}
	*ret_copy = TAKE(copy);
	return 0;
}
