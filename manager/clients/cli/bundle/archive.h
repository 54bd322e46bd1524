// The archive of `anantactl report`: a tar file (POSIX ustar) with one directory. Every text passes secrets.h on its way in.
// A name that ends in .gz or .tgz is compressed.
#pragma once

#include <jansson.h>
#include <stdint.h>
#include <stdio.h>
#include <zlib.h>

#include "common/base/error.h"

#define ARCHIVE_BYTES_MAX (64u << 20)

struct archive {
	gzFile file;
	json_t *secrets; // to be learnt before the first text
	json_t *files; // [{"name":..,"bytes":N}]
	json_t *missing; // [{"name":..,"reason":..}], also of files that are incomplete
	size_t n_bytes; // before compression; after archive_close, of the file
	int write_errno; // the first
};

// Creates the archive file with mode 0600. Returns ERR_CONFLICT if the name exists, even as a link, and ERR_IO on any
// other failure.
NODISCARD int archive_open(struct archive *a, const char *path, struct error *err);

// Adds a text to the archive as a file, with its secrets redacted. A text that no longer fits is noted as missing.
// Names have at most 99 bytes.
void archive_add(struct archive *a, const char *name, const char *text);
// Lists a file as missing or incomplete, with the redacted first line of `reason`.
void archive_note_missing(struct archive *a, const char *name, const char *reason);

// Adds contents.json, which lists the present and the missing files, and closes the archive. Returns ERR_IO if any
// write has failed.
NODISCARD int archive_close(struct archive *a, struct error *err);
void archive_fini(struct archive *a);
