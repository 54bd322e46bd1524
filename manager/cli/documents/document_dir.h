// The entries of a directory of documents: those that are read, and those that are ignored.
//
// Every *.json is read, and every *.yaml and *.yml that is meant as a document (file_kind.h). Names that begin with a dot do not count.
#pragma once

#include <stdbool.h>

#include "common/base/error.h"

// While this file is there, the directory holds files of two exports.
#define DOCUMENT_DIR_INCOMPLETE "EXPORT-INCOMPLETE"

struct document_dir_entry {
	const char *path;
	const char *name; // the end of the path
	bool is_read;
};

// Visits the entries by name, until `visit` fails. ERR_IO, ERR_INVALID, or the code of `visit`.
typedef int (*document_dir_fn)(const struct document_dir_entry *entry, const void *user, struct error *err);
NODISCARD int document_dir_visit(const char *dir, document_dir_fn visit, const void *user, struct error *err);

// May this ignored file, or a file below this ignored directory, hold a document? So may whatever cannot be examined: a file that cannot be
// read, or a tree of more than 10,000 entries or 16 levels.
bool document_dir_may_hold_document(const char *path);
