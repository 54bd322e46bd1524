// Changes one value of a document of any kind, and keeps the rest. The document's JSON Schema says which paths exist.
//
//   PATH=VALUE     a number, a word, true or false; a list as "a,b"; or JSON, or YAML in brackets
//   PATH=default   removes the value. A field that takes any text takes that word too, so "-" removes its value
//   PATH+=VALUE    adds items to a list, and PATH-=VALUE removes items or a label. Both are idempotent. A removal
//                  warns of an absent item, and refuses a word that no item could be
//
// A path has dots between its fields. An item of a list is chosen by its label, index or port, as in
// "endpoints[http].probe" or "endpoints.http.probe". Without a choice, the path means all items. If only the items of
// one list have the path's first field, that list's name may be omitted: "probe.interval_ms".
//
// The caller validates the result. Pure. Fuzz target: tests/fuzz/document_edit.
#pragma once

#include <jansson.h>

#include "common/model/fields.h"

struct document_editor {
	const json_t *schema; // from document_schema_of
	const struct record *record; // from document_record_of
	// Makes an item for the list `field` from a short form, given the list's present items. Returns NULL without an
	// error if that list has no short form. May be NULL.
	json_t *(*make_item)(const char *field, const json_t *items, const char *text, struct error *err);
	json_t *warnings; // gets one sentence for each item that `-=` does not find
	// Returns a word of the field as the document spells it, or NULL with an error. May be NULL.
	json_t *(*respell)(void *user, const char *field, const char *word, struct error *err);
	void *user;
	// Returns the value that `FIELD=-` writes, or NULL if it deletes the field. May be NULL.
	json_t *(*make_removal)(const char *field);
	size_t n_steps; // the work of all its assignments, which is limited
};

// Applies one assignment. On failure it returns ERR_INVALID or the error of `respell`, and may
// have changed the document in part.
NODISCARD int document_edit_apply(struct document_editor *editor, json_t *document, const char *assignment,
                                  struct error *err);
