// Says that an answer has come from one manager's copy of the state.
#pragma once

#include <jansson.h>

#include "manager/clients/rpc/client.h"

#define COPY_SOURCE_TEXT_BYTES 192

// Returns the manager and the version of a copy, in the shape Copy.
json_t *copy_source_make(struct copy_source copy);
// Formats a sentence that says which manager's copy an answer comes from. Returns buf.
const char *copy_source_format(struct copy_source copy, char buf[COPY_SOURCE_TEXT_BYTES]);
