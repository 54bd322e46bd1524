// All files of a manager's record: a set of series (common/io/record/series_set.h) for each kind, in one directory.
//
// A line begins with {"time":"…","who":"…", so that readers can select lines without parsing them.
// Threads: one at a time; all of it blocks.
#pragma once

#include <limits.h>

#include "common/io/record/series_set.h"
#include "manager/audit/audit.h"
#include "manager/audit/audit_chain.h"
#include "manager/audit/audit_export.h"
#include "manager/audit/audit_key.h"

struct audit_files {
	char dir[PATH_MAX];
	bool is_open;
	struct series_set sets[AUDIT_SERIES];
	struct audit_place last[AUDIT_SERIES]; // the latest that any share had at the start
	struct audit_chains chains;
	struct audit_export export;
};

// Initializes *f from the configuration, without touching any file. *f must not be moved afterwards.
void audit_files_init(struct audit_files *f, const struct audit_config *config, const char *data_dir);
void audit_files_fini(struct audit_files *f);

// Finds and prunes the existing files, on the first call only. Call it before any of the functions below.
// Returns ERR_NO_MEMORY if out of memory.
NODISCARD int audit_files_open(struct audit_files *f, uint64_t now_s);

// Returns true if the share's line for this place in the Raft log was written before the manager started.
bool audit_files_has(const struct audit_files *f, enum audit_series_kind kind, const struct series_share *share,
                     struct audit_place place);

// Deletes the audit record's files that are too old or exceed the size limit.
void audit_files_prune(struct audit_files *f, uint64_t now_s);

// Makes a JSON string. Peers choose some of the texts, so invalid UTF-8 is repaired instead of losing the line.
json_t *audit_make_text(const char *text);

// Fills in the page that follows the request's position. page->lines is NULL afterwards if out of memory.
void audit_files_read(const struct audit_files *f, struct audit_page *page);
