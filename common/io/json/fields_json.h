// JSON documents by the rows of common/model/fields.h, in both directions: what is printed parses back to the same object.
#pragma once

#include "common/io/json/json_reader.h"
#include "common/model/fields.h"

// Reads the fields of one object, its blocks and lists; what the document leaves out is the default. `to` must be zeroed, but for lists within the
// struct, which stay as they are when the document has none. Lists are memory of their own, also on failure. The sentence of a
// failure begins with the path of the field.
void fields_json_read(struct json_reader *r, const struct record *record, void *to);

// Of an object that fields_json_read has taken: appends a sentence to the list `warnings` for each address that looks like a network but was
// read as one address, and for each null in the place of a restriction. The sentences begin with `path`, and are UTF-8 if that is.
#define FIELDS_WARNINGS_MAX 1000
void fields_json_warn(const struct record *record, const json_t *object, const char *path, json_t *warnings);

// Sets in `document` what there is to say of an object, in the order of the rows.
void fields_json_put(json_t *document, const struct record *record, const void *from);

// One field as it stands there; NULL: there is nothing to say, or it is a block.
json_t *field_json_make(const struct field *f, const void *from);
