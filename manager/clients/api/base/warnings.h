// The list "warnings" of a result, which has all warnings of a change as sentences. Clients show this list, so an effect
// that has a field of its own must be here too. Pure.
//
// A warning about one of several objects begins with that object's name and a colon.
#pragma once

#include <jansson.h>

// Appends a sentence to the result's warnings, and takes ownership of it. The sentence may be NULL.
void warnings_append(json_t *result, json_t *sentence);

// Returns a new list of the warnings that `known` lacks, both with and without the name of their object.
json_t *warnings_subtract(const json_t *warnings, const json_t *known);

// Appends the warnings that the result does not have yet.
void warnings_merge(json_t *result, const json_t *warnings);
