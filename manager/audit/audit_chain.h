// Stores the change of a large object as a difference, and gives readers the whole object back.
//
// Such a line has "diff" (json_diff.h) in place of "after". If a recent line of the same series ends with the object
// that this one begins with, it also has "base", that line's file, offset and entry, in place of "before". A reader
// follows the bases back to a line with a whole object.
//
// A chain stays within one file while the record has plenty of room. Otherwise it may reach back over a quarter of the
// files, and when its first file is deleted, the later lines keep only their "diff".
// Threads: one at a time; all of it blocks.
#pragma once

#include <jansson.h>

#include "common/base/siphash.h"
#include "common/io/record/series_set.h"

#define AUDIT_CHAINS 16384 // that are remembered. A chain that loses its place begins again with a whole object

// The last line of a chain.
struct chain_end {
	uint64_t hash; // of the share and the object after the change; 0: the place is free
	uint64_t entry;
	uint64_t offset;
	uint32_t file;
	uint32_t first_file;
	uint32_t n_lines;
};

// All 0 is an empty table.
struct audit_chains {
	uint8_t key[SIPHASH_KEY_BYTES]; // random, so that nobody can make two objects with one hash
	struct chain_end *ends;
};

void audit_chains_fini(struct audit_chains *c);

// Appends the line of a change to a share, in the shortest form. Returns ERR_IO or ERR_NO_MEMORY.
NODISCARD int audit_chains_append(struct audit_chains *c, struct series_set *set, struct series_share *share,
                                  json_t *line, uint64_t now_s, struct error *err);

// Returns the line with "before" and "after" and its newline, for the caller to free with free. Returns NULL if the
// line has no difference, or if its base is gone.
char *audit_chains_expand(const struct series *s, const char *text);

// Returns the JSON of a line with its newline, for the caller to free with free. Returns NULL if out of memory.
char *audit_format_line(const json_t *line);
