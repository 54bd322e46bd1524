// The archive of `anantactl report`: a tar file (POSIX ustar) with one directory. Every text passes secrets.h on its way in.
// A name that ends in .gz or .tgz is compressed.
#pragma once

#include <jansson.h>
#include <stdbool.h>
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

// With mode 0600. ERR_CONFLICT: the name exists, even as a link; ERR_IO.
NODISCARD int archive_open(struct archive *a, const char *path, struct error *err);

// A text that no longer fits is noted as missing. Names have at most 99 bytes.
void archive_add(struct archive *a, const char *name, const char *text);
void archive_note_missing(struct archive *a, const char *name, const char *reason);

// Adds contents.json, with both lists. ERR_IO: something could not be written.
NODISCARD int archive_close(struct archive *a, struct error *err);
void archive_fini(struct archive *a);
