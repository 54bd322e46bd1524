// The series of one kind of record: a main series in a directory, and one for each share in a subdirectory of-NAME.
//
// They have their room together. Full: while the shares hold more than a third of it, the largest share loses its
// oldest file, and otherwise the main series does. So the main series always has two thirds if it needs them, and no
// share displaces a smaller one. Several sets with different names may use one directory.
// Threads: one at a time; all of it blocks.
#pragma once

#include "common/io/record/series.h"

struct series_share {
	uint32_t id; // 0: the main series; else a hash of its name, so that a reader's position outlasts new shares
	struct series series;
	uint64_t mark[3]; // for the set's owner; at first 0
	char dir[];
};

// The caller sets the first four fields, and the others to 0. The two texts are borrowed.
struct series_set {
	const char *dir; // its parent must exist
	const char *name;
	uint64_t max_bytes;
	uint64_t max_age_s;
	bool is_open;
	uint64_t n_bytes;
	uint64_t n_dropped; // files that were deleted for lack of room
	uint64_t expired_until_s; // the newest file that was deleted for its age was written before. Its owner may clear it
	uint32_t n;
	uint32_t capacity;
	struct series_share **shares; // ascending by id
};

void series_set_fini(struct series_set *set);

// Finds and prunes the existing files, on the first call only. Call it before any of the functions below.
// Returns ERR_NO_MEMORY if out of memory.
NODISCARD int series_set_open(struct series_set *set, uint64_t now_s);

uint32_t series_share_id(const char *name);

// Returns the share of this name, and creates it if it is new. The name must be fit for a file's name, and "" stands
// for the main series. Returns NULL if out of memory.
struct series_share *series_set_share(struct series_set *set, const char *name);

// Appends whole lines to a share, and deletes the oldest files until the set fits its limit. Each call opens and
// closes a file, so pass many lines at once. Returns ERR_IO and appends nothing if the write fails.
NODISCARD int series_set_append(struct series_set *set, struct series_share *share, const char *lines, size_t n,
                                bool syncs, uint64_t now_s, struct error *err);

// Writes all appended lines through to the disk. Returns false if that fails.
bool series_set_sync(struct series_set *set);

// Changes the age at which series_set_prune deletes a file.
void series_set_limit_age(struct series_set *set, uint64_t max_age_s);

// Deletes the files that are too old or exceed the size limit. A quiet set needs this call now and then.
void series_set_prune(struct series_set *set, uint64_t now_s);

// Returns the time from which the lines are certain to be kept, in seconds since 1970. Returns 0 while the set has
// room, so that only their age limits them.
uint64_t series_set_kept_since_s(const struct series_set *set);

// Reads like series_read, but over all shares. *share_id is part of the position, and at first 0.
bool series_set_read(const struct series_set *set, uint32_t *share_id, struct series_reader *r);
