// JSON documents by the rows of common/model/fields.h, in both directions: what is printed parses back to the same object.
#pragma once

#include "common/io/json/json_reader.h"
#include "common/model/fields.h"

// Reads the fields of one object, with its blocks and lists, into `to`. Fields that the document omits get their
// defaults. `to` must be zeroed, except for lists within the struct, which stay as they are if the document has none.
// Other lists are allocated, and must be freed after a failure too. An error message begins with the field's path.
void fields_json_read(struct json_reader *r, const struct record *record, void *to);

// Appends warnings about an object that fields_json_read has accepted to the list `warnings`: one for each address that
// looks like a network but was read as one address, and one for each null in the place of a restriction. The warnings
// begin with `path`, and are UTF-8 if `path` is.
#define FIELDS_WARNINGS_MAX 1000
void fields_json_warn(const struct record *record, const json_t *object, const char *path, json_t *warnings);

// Writes the fields of the object `from` into `document`, in the order of the rows. It omits fields that have nothing
// to show.
void fields_json_put(json_t *document, const struct record *record, const void *from);

// Returns one field of the object `from` as a new JSON value. Returns NULL if the field has nothing to show, or is a
// block.
json_t *field_json_make(const struct field *f, const void *from);
