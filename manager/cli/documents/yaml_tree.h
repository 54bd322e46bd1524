// YAML as the tree that JSON would give, by libyaml.
//
// Plain scalars are read as YAML 1.2 does: true, false, null and decimal numbers. All else is text, also "no" and "010". Aliases and merge
// keys work. Several documents are a list. Repeated keys and tags are refused.
// Limits: YAML_DEPTH_MAX, and YAML_VALUES_MAX with the aliases written out. Fuzz target: tests/fuzz/document.
#pragma once

#include <jansson.h>
#include <stdbool.h>

#include "common/base/error.h"

#define YAML_DEPTH_MAX 32
#define YAML_VALUES_MAX 4000000

// ERR_INVALID and ERR_LIMIT say line and column; ERR_NO_MEMORY. *ret_root is the caller's.
NODISCARD int yaml_tree_read(const char *text, size_t n, json_t **ret_root, struct error *err);

// Visits the keys of all mappings, also of text with tags and repeated keys, which yaml_tree_read refuses. `is_top`: the mapping lies in no
// other. False: the text is no YAML, is nested too deeply, or has an alias for a key.
typedef void (*yaml_key_fn)(const char *key, bool is_top, void *user);
bool yaml_tree_visit_keys(const char *text, size_t n, yaml_key_fn visit, void *user);

// Puts line and column before an error that begins with the path of a field, like "endpoints[0].port: ".
void yaml_tree_locate(const char *text, size_t n, struct error *err);
