// A health probe in one word: TYPE[:PORT][/PATH], a URL, or "none". Fuzz target: tests/fuzz/vip_line.
#pragma once

#include <jansson.h>

#include "common/base/error.h"

// Parses a probe's text, and sets the field "probe" in each object of the list `endpoints`.
// With `may_be_list` and several endpoints, the text may be a comma-separated list with one item for each endpoint.
// Otherwise a comma belongs to the path.
// The keys of `servers` are the names and addresses by which a URL may refer to a backend itself. Errors name the field
// "probe". The reader of the document checks the values later.
NODISCARD int probe_text_parse(const char *text, bool may_be_list, const json_t *servers, json_t *endpoints,
                               struct error *err);
