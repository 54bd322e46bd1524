// Parses JSON text one document at a time. A tree takes up to 80 times the memory of its text, so each document is measured before jansson
// sees it, and a file of many documents never exists as one tree. Fuzz targets: tests/fuzz/document and tests/fuzz/vip_json.
#pragma once

#include <jansson.h>

#include "common/base/error.h"

// Limits of one document, in JSON or YAML. The largest VIP has 60,000 values. The rest is room for the "status" that `vip show` adds.
#define DOCUMENT_VALUES_MAX 400000
#define DOCUMENT_BYTES_MAX (16u << 20)
#define DOCUMENT_TOO_MANY_VALUES "the document has more than 400,000 values"
#define DOCUMENT_TOO_MANY_BYTES "the document is larger than 16 MiB"

// A file is a stream of documents, lists and bundles. A bundle is an object with "settings" and the lists "vips",
// "groups" and "networks". Readers hand over the elements of these lists first, and then the list or bundle without
// them.
struct document_part {
	json_t *root; // borrowed
	const char *path; // "", or like "vips[3]."
	bool is_in_bundle;
};

typedef int (*document_part_fn)(const struct document_part *part, void *user, struct error *err);

// Returns true if `key` names a member of a bundle: "settings" or one of the lists.
bool json_text_is_bundle_key(const char *key);
// Returns true if `key` names a list of a bundle: "vips", "groups" or "networks".
bool json_text_is_bundle_list(const char *key);

// Parses exactly one object or list, which the caller then owns. Fails with ERR_NO_MEMORY, or with ERR_INVALID or
// ERR_LIMIT, whose messages give the line and column.
NODISCARD int json_text_parse(const char *text, size_t n, json_t **ret_root, struct error *err);

// Calls `take` for each part of a stream, until the first error.
NODISCARD int json_text_split(const char *text, size_t n, document_part_fn take, void *user, struct error *err);

// Prefixes the error's message with the line and column of the last byte read. Returns the error's code.
int json_text_locate(const char *text, size_t n_read, struct error *err);
