// Rows of usage as lines of a manager's record, and their counts as JSON.
#pragma once

#include <jansson.h>

#include "common/model/usage.h"

// Adds the counts to an object, as "internet_bytes_in" and so on. Returns the object.
json_t *usage_json_put_counts(json_t *object, const struct usage_counts *counts);

// Returns the row as the fields of a line, or NULL if out of memory.
json_t *usage_json_make(const struct usage_row *row);

// Reads the object of a line. Returns false if it is no row of usage.
bool usage_json_read(const json_t *line, struct usage_row *ret_row);
