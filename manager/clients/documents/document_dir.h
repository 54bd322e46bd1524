// The entries of a directory of documents: those that are read, and those that are ignored.
//
// Every *.json is read, and every *.yaml and *.yml that is meant as a document (file_kind.h). Names that begin with a dot do not count.
#pragma once

#include "manager/clients/documents/counts.h"

// While this file is there, the directory holds files of two exports.
#define DOCUMENT_DIR_INCOMPLETE "EXPORT-INCOMPLETE"

struct document_dir_entry {
	const char *path;
	const char *name; // the end of the path
	bool is_read;
};

#define DOCUMENT_DIR_ENTRIES_MAX 150000 // a file and a backup for each VIP and group

// Adds the counts of a regular file, or of the documents in a directory, to *census. Skips anything that cannot be
// read. Returns ERR_LIMIT if census_check fails, or if the directory has too many entries.
NODISCARD int document_dir_count(const char *path, struct census *census, bool is_new_cluster, struct error *err);

typedef int (*document_dir_fn)(const struct document_dir_entry *entry, const void *user, struct error *err);
// Calls `visit` for each entry in the order of their names, until it fails. Returns the code of `visit`, ERR_IO if the
// directory cannot be read, or ERR_INVALID if a path is too long.
NODISCARD int document_dir_visit(const char *dir, document_dir_fn visit, const void *user, struct error *err);

// Returns true if this ignored file, or a file below this ignored directory, may hold a document. Also returns true for
// anything that cannot be examined: an unreadable file, or a tree of more than 10,000 entries or 16 levels.
bool document_dir_may_hold_document(const char *path);
