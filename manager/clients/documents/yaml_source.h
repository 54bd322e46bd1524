// The events of a YAML text, from libyaml, with its gaps closed: UTF-8 may have ::/0 between brackets, and a document
// cannot make it read more than DOCUMENT_BYTES_MAX. libyaml also reads UTF-16 that begins with a byte order mark.
#pragma once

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
};

NODISCARD int yaml_source_init(struct yaml_source *s, const char *text, size_t n, struct error *err);
void yaml_source_fini(struct yaml_source *s);

// Parses the next event, which the caller deletes. Returns ERR_INVALID or ERR_LIMIT with the line and column, or
// ERR_NO_MEMORY if out of memory.
NODISCARD int yaml_source_next(struct yaml_source *s, yaml_event_t *ret_event, struct error *err);

// Marks the end of a document, which lets the parser read another DOCUMENT_BYTES_MAX.
void yaml_source_end_document(struct yaml_source *s, yaml_mark_t mark);

// Returns ERR_INVALID if the text has a line break that libyaml sees but editors and diffs do not show. Such a break
// would turn the rest of a comment into a field. Call it after the first event, which settles the encoding.
NODISCARD int yaml_source_check_breaks(const struct yaml_source *s, struct error *err);
