// A document in JSON or YAML. What begins with "{" or "[" is JSON, unless its file is called *.yaml or *.yml.
// UTF-16 begins with a byte order mark instead, so libyaml reads it, even if it is JSON.
#pragma once

#include <jansson.h>

#include "common/io/json/json_text.h"

// Reads the values that it needs from a parsed document. Its errors begin with the path of the field.
typedef int (*document_fn)(json_t *root, void *user, struct error *err);

// Returns true if the file name ends in .json, .yaml or .yml.
bool document_has_suffix(const char *name);
bool document_has_yaml_suffix(const char *name);

// Parses the text and passes the tree to `take`. Syntax errors give the line and column, and in YAML so do the errors
// of fields.
NODISCARD int document_parse(const char *text, size_t n, const char *name, document_fn take, void *user,
                             struct error *err);

// Reads a file (common/io/os/input_file.h), and parses it like document_parse. An error's sentence begins with the
// file's name.
NODISCARD int document_read_file(const char *path, size_t max_bytes, document_fn take, void *user, struct error *err);

// Parses a text of many documents like document_parse, but passes one part at a time to `take`.
NODISCARD int document_split(const char *text, size_t n, const char *name, document_part_fn take, void *user,
                             struct error *err);
