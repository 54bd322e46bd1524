// A document in JSON or YAML. What begins with "{" or "[" is JSON, unless its file is called *.yaml or *.yml.
#pragma once

#include <jansson.h>
#include <stdbool.h>

#include "common/io/json/json_text.h"

// Takes what it needs from the tree. Its errors begin with the path of the field.
typedef int (*document_fn)(json_t *root, void *user, struct error *err);

bool document_has_suffix(const char *name); // .json, .yaml or .yml
bool document_has_yaml_suffix(const char *name);

// Parses the text and gives the tree to `take`. Errors of syntax say line and column, and in YAML those of fields do, too.
NODISCARD int document_parse(const char *text, size_t n, const char *name, document_fn take, void *user,
                             struct error *err);

// The same of a file (common/io/os/input_file.h); the sentence begins with its name.
NODISCARD int document_read_file(const char *path, size_t max_bytes, document_fn take, void *user, struct error *err);

// As document_parse, for a text of many documents: `take` gets one part at a time.
NODISCARD int document_split(const char *text, size_t n, const char *name, document_part_fn take, void *user,
                             struct error *err);
