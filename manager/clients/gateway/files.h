// The console's files. Each is kept in memory once it was asked for, and is read again when it changes on disk.
//
// Only names of A-Z a-z 0-9 . _ - with a known extension are served, and none that begins with a dot. Threads: one.
#pragma once

#include <limits.h>

#include "manager/clients/gateway/request/reply.h"
#include "manager/clients/http/syntax.h"

struct files {
	char dir[PATH_MAX];
	struct kept_file *kept;
};

// Sets the directory from which files are served. An empty `dir` means ../share/ananta/console, relative to the
// program.
void files_init(struct files *f, const char *dir);
void files_fini(struct files *f);

// Returns the reply for the file at this path, or NULL if there is no such file. "/" means index.html. The reply is
// valid until the next call.
const struct reply *files_lookup(struct files *f, struct span path);

// Compresses a reply that browsers may keep, and gives it an ETag from its content.
void files_prepare(struct reply *r);
