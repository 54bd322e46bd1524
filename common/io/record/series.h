// A series of files of JSON lines that only grows at its end and loses whole files at its start: NAME-00000001.jsonl
// and so on.
//
// A new file is begun when the last one is full, or was begun on an earlier day.
// Threads: one at a time; all of it blocks.
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "common/base/error.h"

#define SERIES_PAGE_BYTES (512u << 10)

struct series {
	const char *dir;
	const char *name;
	uint64_t file_bytes;
	uint64_t max_age_s;
	uint64_t first; // the numbers of its files; both 0: it has none
	uint64_t last;
	uint64_t last_bytes;
	uint64_t n_bytes; // of all files
	uint64_t last_day; // since 1970, on which the last file was written
	uint64_t first_unsynced; // the number of a file; 0: none
	uint64_t
		dropped_until_s; // when the last file that series_drop_first has deleted was written. Its owner may clear it
};

// Finds the files, and cuts off a line that a crash has left incomplete. The directory need not exist.
void series_open(struct series *s);

// Returns true if an append of n bytes would begin a new file.
bool series_is_due(const struct series *s, size_t n, uint64_t now_s);

// Appends whole lines to the series. Returns ERR_IO and appends nothing if the write fails.
NODISCARD int series_append(struct series *s, const char *lines, size_t n, bool syncs, uint64_t now_s,
                            struct error *err);

// Writes all appended lines through to the disk. Returns false if that fails.
bool series_sync(struct series *s);

// Deletes the oldest file, which may be the only one.
void series_drop_first(struct series *s);

// Returns when the oldest file was last written, in seconds since 1970, or 0 if there is none.
uint64_t series_first_time_s(const struct series *s);

// Deletes the files that are too old, and counts the bytes of the others. Returns when the newest deleted file was
// written, or 0 if it has deleted none.
uint64_t series_prune(struct series *s, uint64_t now_s);

// Finds the last line that has this text within its first `size` - 1 bytes, and copies those bytes into buf.
// Returns false if there is no such line.
bool series_find_last(const struct series *s, const char *text, char *buf, size_t size);

// Returns the line at this offset of the file with this number, for the caller to free with free. Returns NULL if there
// is none.
char *series_get_line(const struct series *s, uint64_t number, uint64_t offset);

// Collects a page of the lines that a reader wants.
struct series_reader {
	bool (*is_wanted)(const char *line, size_t n, const void *user); // the line's n bytes end with its newline
	const void *user;
	// May be NULL. Returns the text that stands for a wanted line, which is then freed with free, or NULL to keep the
	// line.
	char *(*expand)(const struct series *s, const char *line);
	uint32_t n_share_ids; // for a set; 0: all shares are read
	const uint32_t *share_ids;
	uint64_t since_s; // files that were last written before this time are skipped
	uint64_t file; // the position; at first both are 0
	uint64_t offset; // of a line, and in the upper bits how much of that line earlier pages have
	char *lines; // the caller's zeroed buffer of SERIES_PAGE_BYTES + 1
	size_t n_taken;
	size_t n_scanned;
};

// Appends the wanted lines that follow the reader's position to its page, and advances the position. Returns true if
// the page is finished and the series goes on. A line of over 4 KB may end in the next page.
bool series_read(const struct series *s, struct series_reader *r);
