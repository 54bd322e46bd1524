// A health probe in one word: TYPE[:PORT][/PATH], a URL, or "none". Fuzz target: tests/fuzz/vip_line.
#pragma once

#include <jansson.h>
#include <stdbool.h>

#include "common/base/error.h"

// Gives each object of the list `endpoints` its field "probe", except for "none". With `may_be_list`, several endpoints
// may get one item each. Otherwise a comma belongs to the path.
// The keys of `servers` are the names and addresses by which a URL may mean a backend itself. Errors have the field
// "probe", and the reader of the document checks the values.
NODISCARD int probe_text_parse(const char *text, bool may_be_list, const json_t *servers, json_t *endpoints,
                               struct error *err);
