// Compares two versions of a document of any kind, and names each difference by its path. Pure.
//
// A path is written as document_edit.h reads it: "limits.pps", "endpoints[http].dips[10.1.1.11].weight" or
// "allow[10.0.0.0/8]". An item of a list is named by its label, or else by its index.
#pragma once

#include <jansson.h>
#include <stddef.h>

// Returns the text that names an item within its list, or NULL if the item has none. A string is its own label.
const char *document_item_label(const json_t *item);

// Returns the differences as a list of the shape FieldChange. Either document may be NULL.
json_t *document_diff(const json_t *from, const json_t *to);

// Describes one difference in a line: "limits.pps: 100 -> 200", "+ allow[10.0.0.0/8]" or "- labels.env: prod". A long
// value is cut. Returns buf.
#define DOCUMENT_CHANGE_BYTES 400
const char *document_format_change(const json_t *change, char buf[DOCUMENT_CHANGE_BYTES]);
#define DOCUMENT_CHANGE_TEXT(change) document_format_change(change, (char[DOCUMENT_CHANGE_BYTES]){})
