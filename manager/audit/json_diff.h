// The difference between two JSON objects, as a list of steps that turn the first into the second:
//
//   {"path": ["labels", "env"], "old": "test", "new": "prod"}               either value may be missing
//   {"path": ["endpoints", 0, "dips"], "at": 7, "removed": [], "added": [{"dip": "10.1.9.9"}]}
//
// The steps apply in their order. They hold the old values too, so they also make sense without the first object.
#pragma once

#include <jansson.h>

// Returns the steps from `before` to `after`, or NULL if out of memory. The caller frees them with json_decref.
json_t *json_diff_make(json_t *before, json_t *after);

// Applies the steps to the object. Returns false if they do not fit it, which may leave it partly changed.
bool json_diff_apply(json_t *object, const json_t *steps);
