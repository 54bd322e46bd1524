// Labels of VIPs, and selectors over them. Fuzz target: tests/fuzz/pool_text.
#pragma once

#include <stdint.h>

#include "common/base/error.h"

#define LIMIT_LABELS 32 // of a VIP, and terms of a selector
#define LABEL_KEY_BYTES 128
#define LABEL_VALUE_BYTES 64

struct label {
	char key[LABEL_KEY_BYTES];
	char value[LABEL_VALUE_BYTES]; // may be ""
};

// Returns true if the text is a letter or digit, followed by any of A-Z a-z 0-9 . _ - /. A VIP's name and owner have
// this form, too.
bool label_is_word(const char *text);
#define LABEL_WORD_RULE "must begin with a letter or digit, and consist of A-Z a-z 0-9 . _ - /"

// Sorts the labels by key, and checks them. Returns ERR_INVALID for a bad key or value, or a duplicate key.
NODISCARD int labels_validate(struct label *labels, uint32_t n, struct error *err);

// Returns the label that has this key, or NULL.
const struct label *labels_lookup(const struct label *sorted, uint32_t n, const char *key);

// A set has a term for each value.
struct selector_term {
	struct label label;
	bool has_value;
	bool is_negated;
	bool continues_set; // it differs from the term before it only in its value. The wire does not carry this
};

struct selector { // all 0 matches everything
	uint32_t n;
	struct selector_term terms[LIMIT_LABELS];
};

// Parses comma-separated terms that must all hold: KEY=VALUE, KEY==VALUE, KEY!=VALUE, KEY, !KEY, KEY in (A,B) and KEY
// notin (A,B). Returns ERR_INVALID for any other text, including "".
NODISCARD int selector_parse(const char *text, struct selector *ret_selector, struct error *err);

bool selector_matches(const struct selector *s, const struct label *sorted, uint32_t n);
bool selector_matches_all(const struct selector_term *terms, uint32_t n_requirements, const struct label *sorted,
                          uint32_t n);
