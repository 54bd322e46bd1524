// YAML as the tree that JSON would give, by libyaml.
//
// Plain scalars are read as YAML 1.2 does: true, false, null and decimal numbers. All else is text, also "no" and "010". Aliases and merge
// keys work, and so do the standard tags. Repeated keys and other tags are refused.
// Limits: YAML_DEPTH_MAX, those of a document (common/io/json/json_text.h) with its aliases expanded, and
// YAML_ALIASED_*. Keys count as values. Fuzz target: tests/fuzz/document.
#pragma once

#include <jansson.h>

#include "common/io/json/json_text.h"

#define YAML_DEPTH_MAX 32
#define YAML_ENTRIES_MAX 32768 // of a list or mapping within a document: twice the longest valid one
#define YAML_ALIASED_MAX 4000000 // values that the aliases of a file stand for
#define YAML_ALIASED_POOLS_MAX 160000 // lists "dips" among them: an endpoint takes far more memory than its few values

// Parses a YAML stream, and calls `take` for each part. Without `splits`, calls `take` once for the whole stream, in
// which several documents form a list.
// ERR_INVALID and ERR_LIMIT give the line and column, and so do errors of `take` that begin with the path of a field.
// Returns ERR_NO_MEMORY if out of memory.
NODISCARD int yaml_tree_parse(const char *text, size_t n, bool splits, document_part_fn take, void *user,
                              struct error *err);

// Parses the whole text into one tree, which the caller owns.
NODISCARD int yaml_tree_read(const char *text, size_t n, json_t **ret_root, struct error *err);

typedef bool (*yaml_key_fn)(const char *key, bool is_top, void *user);
// Calls `visit` for each key of every mapping, until it returns false. The text may have tags and repeated keys.
// `is_top` says that the mapping is not inside another one. Returns ERR_INVALID if the text is not YAML, is nested too
// deeply, or has an alias for a key. Returns ERR_LIMIT if the text is larger than a document, so that only its start
// was visited.
NODISCARD int yaml_tree_visit_keys(const char *text, size_t n, yaml_key_fn visit, void *user);
