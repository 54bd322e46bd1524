// Lists in one text, as in options and annotations: a,b or "a, b" or "a b", one item a line, or ["a", "b"].
//
//     for (struct list_reader l = { .rest = text }; list_next(&l);)
//         use(l.item);
//
// Fuzz target: tests/fuzz/values.
#pragma once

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

// Reads the next item into l->item, or returns false at the end. It skips empty items, and keeps the brackets of an
// address.
// Brackets or quotes without an item are returned as one item, since an empty list means "everything" in some places.
bool list_next(struct list_reader *l);

size_t list_count(const char *text);

// Returns ERR_INVALID if the list or one of its items is empty, as happens when a shell variable is unset.
NODISCARD int list_check_complete(const char *text, struct error *err);

// Returns true if the text is "none" or "[]". The caller decides whether its list may be empty.
bool list_is_none(const char *text);
