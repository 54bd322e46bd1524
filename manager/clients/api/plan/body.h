// Documents in the bodies of requests.
#pragma once

#include <jansson.h>

#include "common/model/fields.h"

// Gives the document the value that the request's path has, unless that is "". ERR_INVALID: the document has another.
NODISCARD int body_follow_path(json_t *document, const char *field, const char *value, struct error *err);

// Adds to the result's "warnings" the values that may not mean what their author meant.
void body_warn(const struct record *record, const json_t *document, json_t *result);
void body_add_warnings(json_t *result, json_t *warnings); // borrowed; may be NULL

// A request that replaces an object resets the fields that it omits. This appends a warning to the list, which names
// each field of `before` that `request` lacks and `after` has changed. `subject` begins the sentence.
void body_warn_of_omissions(const char *subject, const json_t *before, const json_t *after, const json_t *request,
                            json_t *warnings);
