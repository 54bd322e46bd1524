// A backup is one line of text, which says what it is, and the bytes of a snapshot:
//
//   ananta-backup 1 version=214 bytes=18344 hash=5b1f0c...
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "common/base/error.h"

#define BACKUP_LINE_BYTES 128

// Writes the backup's first line, with its line end, into `buf`, which has BACKUP_LINE_BYTES. Returns `buf`.
const char *backup_file_format_line(uint64_t version, const uint8_t *snapshot, size_t n, char *buf);

// Finds the snapshot inside the file's bytes. Returns ERR_INVALID if they are not a backup, or are damaged.
NODISCARD int backup_file_find_snapshot(const uint8_t *bytes, size_t n, const uint8_t **ret_snapshot, size_t *ret_n,
                                        struct error *err);
