// A set of range numbers, as ascending spans that do not touch each other. All 0 is the empty set.
//
// Cost: a lookup O(log n); a change also moves the later spans, 16 KiB at most. Threads: one owner, or only readers.
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "common/base/error.h"

struct snat_span {
	uint16_t first;
	uint16_t end; // after the last
};

struct snat_spans {
	uint32_t n;
	uint32_t capacity;
	struct snat_span *items;
};

static inline struct snat_span snat_span_of(uint32_t first, uint32_t end)
{
	return (struct snat_span){ (uint16_t)first, (uint16_t)end };
}

static inline uint32_t snat_span_length(struct snat_span span)
{
	return (uint32_t)(span.end - span.first);
}

void snat_spans_fini(struct snat_spans *set);
NODISCARD int snat_spans_copy(const struct snat_spans *set, struct snat_spans *ret_copy);
bool snat_spans_equal(const struct snat_spans *a, const struct snat_spans *b);
// Returns the number of ranges in the set.
uint32_t snat_spans_count(const struct snat_spans *set);

// Returns the index of the first span that ends after this range, or set->n if there is none.
uint32_t snat_spans_find(const struct snat_spans *set, uint32_t range);
bool snat_spans_has(const struct snat_spans *set, uint32_t range);

// Shortens the span to its front part that is wholly inside the set or wholly outside, and returns true if it is inside.
bool snat_spans_clip(const struct snat_spans *set, struct snat_span *span);

// Adds the span's ranges to the set, which it may overlap in any way.
// Returns ERR_NO_MEMORY and changes nothing if out of memory.
NODISCARD int snat_spans_insert(struct snat_spans *set, struct snat_span span);
// Removes the span's ranges from the set, which it may overlap in any way.
// Returns ERR_NO_MEMORY and changes nothing if out of memory.
NODISCARD int snat_spans_remove(struct snat_spans *set, struct snat_span span);

// Replaces n_old items from index i on by n_new others, in an array { n, capacity, items } whose capacity grows and
// shrinks with its use. `added` must not point into the array.
// Returns ERR_NO_MEMORY and changes nothing if the array must grow and cannot.
#define SNAT_SPLICE(array, i, n_old, added, n_new)                                                                  \
	snat_splice((struct snat_array){ &(array)->n, &(array)->capacity, &(array)->items, sizeof *(array)->items }, i, \
	            n_old, added, n_new)

struct snat_array {
	uint32_t *n;
	uint32_t *capacity;
	void *items; // the address of the pointer
	size_t item_bytes;
};

// Implements SNAT_SPLICE.
int snat_splice(struct snat_array array, uint32_t i, uint32_t n_old, const void *added, uint32_t n_new);
