// Keeps one page of the audit record while all records pass by in any order: the first ones behind a cursor, with each change once.
//
// Records with equal keys stay in the order of their arrival. A cursor is a key, and how many records of that key came before.
#pragma once

#include "manager/clients/api/base/operation.h"

#define AUDIT_WINDOW_BYTES (512u << 10) // a page ends early beyond this, but has at least one record

struct audit_window {
	struct audit_page *wanted; // its `last` falls as the page fills, so that the managers send less
	uint32_t limit;
	uint64_t n_before; // of the cursor
	uint64_t n_skipped;
	bool has_more; // the next page begins at wanted->last
	size_t n_bytes;
	uint32_t n;
	struct audit_window_item *items;
};

// Starts an empty page of at most `limit` records at `cursor`, which is "" for the first page. Returns ERR_INVALID if
// the cursor is malformed, and ERR_NO_MEMORY if out of memory.
NODISCARD int audit_window_init(struct audit_window *w, struct audit_page *wanted, uint32_t limit, const char *cursor,
                                struct error *err);

// Inserts a record if it belongs on the page, and then takes a reference to the record. `key` must be one of the keys
// that w->wanted selects.
void audit_window_consider(struct audit_window *w, const char *key, json_t *record, size_t n_bytes);

// Frees the window, and returns its Page.
json_t *audit_window_finish(struct audit_window *w);
