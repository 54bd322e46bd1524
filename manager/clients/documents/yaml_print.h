// Prints a JSON tree as YAML, by libyaml. Readers of YAML 1.1 and 1.2 both get the same tree back.
#pragma once

#include <jansson.h>
#include <stdio.h>

// Returns true if no reader of YAML takes this unquoted word for anything but a text.
bool yaml_is_plain_word(const char *text);

// Prints one document, without a marker before it. Returns false if out of memory, or if writing fails.
bool yaml_print(const json_t *value, FILE *out);
