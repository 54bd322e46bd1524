// Lists in one text, as in options and annotations: a,b or "a, b" or "a b", one item a line, or ["a", "b"].
//
//     for (struct list_reader l = { .rest = text }; list_next(&l);)
//         use(l.item);
//
// Fuzz target: tests/fuzz/values.
#pragma once

#include <stdbool.h>
#include <stddef.h>

#include "common/base/error.h"

#define LIST_ITEM_BYTES 320 // more than any valid item has, so an item that is cut here is refused by its parser

struct list_reader {
	const char *rest;
	bool has_ranges; // set by the caller: "A - B" is one item
	size_t n_items; // so far
	bool is_enclosed; // it begins with a bracket or a quote
	char item[LIST_ITEM_BYTES];
};

// Skips empty items, and keeps the brackets of an address. False at the end.
// Brackets or quotes without an item are returned as one, since an empty list means "everything" in some places.
bool list_next(struct list_reader *l);

size_t list_count(const char *text);

// For lists that must be complete: an empty list or item, as an unset variable leaves it, is ERR_INVALID.
NODISCARD int list_check_complete(const char *text, struct error *err);

// Is it "none" or "[]"? The caller decides whether its list may be empty.
bool list_is_none(const char *text);
