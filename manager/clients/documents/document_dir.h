// The entries of a directory of documents: those that are read, and those that are ignored.
//
// Every *.json is read, and every *.yaml and *.yml that is meant as a document (file_kind.h). Names that begin with a dot do not count.
#pragma once

#include <stdbool.h>

#include "manager/clients/documents/census.h"

// While this file is there, the directory holds files of two exports.
#define DOCUMENT_DIR_INCOMPLETE "EXPORT-INCOMPLETE"

struct document_dir_entry {
	const char *path;
	const char *name; // the end of the path
	bool is_read;
};

#define DOCUMENT_DIR_ENTRIES_MAX 150000 // a file and a backup for each VIP and group

// Adds a regular file, or the documents of a directory, to the census. It skips anything that it cannot read. ERR_LIMIT: as census_check,
// or the directory has too many entries.
NODISCARD int document_dir_count(const char *path, struct census *census, bool is_new_cluster, struct error *err);

// Visits the entries by name, until `visit` fails. ERR_IO, ERR_INVALID, or the code of `visit`.
typedef int (*document_dir_fn)(const struct document_dir_entry *entry, const void *user, struct error *err);
NODISCARD int document_dir_visit(const char *dir, document_dir_fn visit, const void *user, struct error *err);

// May this ignored file, or a file below this ignored directory, hold a document? So may whatever cannot be examined: a file that cannot be
// read, or a tree of more than 10,000 entries or 16 levels.
bool document_dir_may_hold_document(const char *path);
