// Whether a file in a directory of documents is one of them. Such a directory also holds READMEs, playbooks and scripts.
//
// A misspelt or damaged document must never pass for a foreign file, since `apply --prune` would delete its VIP. So a file is foreign only
// when it shows what else it is, or has none of the keys that documents have. Pure. Fuzz target: tests/fuzz/document.
#pragma once

#include <stddef.h>

enum file_kind {
	FILE_FOREIGN, // cannot be a document
	FILE_DOUBTFUL, // is not read, but may hold a document
	FILE_DOCUMENT, // is meant as one: it is read, and its faults are errors
};

// Classifies a *.yaml or *.yml file by its text. Text that is not valid YAML counts as a document.
enum file_kind file_kind_of_yaml(const char *text, size_t n);

// Classifies a file that is not read because of its name or place. `name` has no directory, and `bytes` may be in any
// encoding. Never returns FILE_DOCUMENT.
enum file_kind file_kind_of_other(const char *name, const char *bytes, size_t n);
