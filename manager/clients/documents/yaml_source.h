// The events of a YAML text, from libyaml, with its gaps closed: it accepts ::/0 between brackets and a byte order mark before any document,
// and a document cannot make it read more than DOCUMENT_BYTES_MAX.
#pragma once

#include <stdbool.h>
#include <yaml.h>

#include "common/base/error.h"

struct yaml_source { // must not move between init and fini
	yaml_parser_t parser;
	const char *text;
	size_t n;
	size_t at; // libyaml has the bytes before it
	size_t event_at; // `at` before the current event
	size_t document_at;
	yaml_mark_t document_mark;
	unsigned n_directives; // %TAG, since the last "---"
};

NODISCARD int yaml_source_init(struct yaml_source *s, const char *text, size_t n, struct error *err);
void yaml_source_fini(struct yaml_source *s);

// The caller deletes the event. ERR_INVALID and ERR_LIMIT give line and column. ERR_NO_MEMORY.
NODISCARD int yaml_source_next(struct yaml_source *s, yaml_event_t *ret_event, struct error *err);

// Allows DOCUMENT_BYTES_MAX more.
void yaml_source_end_document(struct yaml_source *s, yaml_mark_t mark);

// Refuses line breaks that libyaml sees but editors and diffs do not show, since they turn the rest of a comment into a field. ERR_INVALID.
NODISCARD int yaml_source_check_breaks(const char *text, size_t n, struct error *err);
