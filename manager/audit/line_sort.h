// Sorts any number of lines by their bytes, in bounded memory: an external merge sort.
//
// Lines beyond `max_bytes` go to unnamed files in $TMPDIR or /var/tmp, which only this user can read. Where no file can be made, they stay in
// memory. Threads: one owner; it blocks.
#pragma once

#include <stdint.h>
#include <stdio.h>

#include "common/base/error.h"

#define LINE_SORT_RUNS 64 // files that are merged at once

struct line_run {
	FILE *file;
	char *line; // the next one; NULL: none is left
	size_t size;
};

struct line_sort {
	size_t max_bytes; // the caller sets this, and all else to 0
	size_t n_bytes; // of the lines in memory
	uint32_t n;
	uint32_t capacity;
	char **lines;
	uint32_t n_runs;
	struct line_run runs[LINE_SORT_RUNS];
};

// Adds a line that consists of a copy of `key` followed by `text`. Fails with ERR_IO or ERR_NO_MEMORY.
NODISCARD int line_sort_add(struct line_sort *s, const char *key, const char *text, struct error *err);

// Passes all lines to `take` in ascending order, and frees them. Returns ERR_IO if a temporary file cannot be read.
NODISCARD int line_sort_drain(struct line_sort *s, void (*take)(const char *line, void *user), void *user,
                              struct error *err);

void line_sort_fini(struct line_sort *s);
