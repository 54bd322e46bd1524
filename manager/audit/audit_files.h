// All files of the audit record. Each kind of record has a main series in the directory, and one for each share in a subdirectory.
//
// The series of one kind have their room together. Full: while the shares hold more than a third of it, the largest share loses its oldest
// file, and otherwise the main series does. So the main series always has two thirds, and no share displaces a smaller one.
// Threads: one at a time; all of it blocks.
#pragma once

#include "manager/audit/audit.h"
#include "manager/audit/audit_key.h"
#include "manager/audit/audit_series.h"

struct audit_share {
	uint32_t
		id; // 0: the main series; else a hash of its name, so that a reader's position stays valid while shares come
	struct audit_series series[AUDIT_SERIES];
	struct audit_place last; // that was in its files at the start
};

struct audit_files {
	char dir[PATH_MAX];
	uint64_t max_bytes[AUDIT_SERIES];
	uint64_t max_age_s;
	bool is_open;
	uint64_t n_bytes[AUDIT_SERIES];
	struct audit_place last; // the latest of all shares
	uint32_t n;
	uint32_t capacity;
	struct audit_share **shares; // ascending by id
};

// Touches no file.
void audit_files_init(struct audit_files *f, const struct audit_config *config, const char *data_dir);
void audit_files_fini(struct audit_files *f);

// Finds the files, once. The functions below need it. ERR_NO_MEMORY.
NODISCARD int audit_files_open(struct audit_files *f, uint64_t now_s);

// The share of this name, which is made if it is new; "": the main series. NULL: out of memory.
struct audit_share *audit_files_share(struct audit_files *f, const char *name);

// Was this line written before the manager started?
bool audit_files_has(const struct audit_files *f, const struct audit_share *share, struct audit_place place);

// A series of this kind has grown by so much: deletes files until all fits.
void audit_files_on_append(struct audit_files *f, enum audit_series_kind kind, size_t n_bytes);

// Deletes what is too old or too much.
void audit_files_prune(struct audit_files *f, uint64_t now_s);

// As audit_series_read, over all series. page->lines stays NULL when memory is short.
void audit_files_read(const struct audit_files *f, struct audit_page *page);
