// The three files of a program's credentials. Included by common/tls only.
#pragma once

#include <sys/stat.h>

#include "common/tls/credentials.h"

enum { CREDENTIALS_FILE_AUTHORITIES, CREDENTIALS_FILE_CERTIFICATE, CREDENTIALS_FILE_KEY, CREDENTIALS_FILES };
extern const char *const credentials_file_names[CREDENTIALS_FILES];

// Which version of a file was read.
struct credentials_mark {
	ino_t inode;
	off_t size;
	struct timespec changed;
};

// The whole file, ended by a 0; for memory_free. ERR_IO, ERR_INVALID, ERR_NO_MEMORY.
NODISCARD int credentials_read_file(const char *dir, int file, char **ret_text, struct credentials_mark *ret_mark,
                                    struct error *err);

// One that is not there has a mark that is all 0.
bool credentials_file_has_changed(const char *dir, int file, const struct credentials_mark *mark);

// Replaces tls.crt and tls.key. A crash between the two is repaired by credentials_finish_replacing. ERR_IO.
NODISCARD int credentials_replace_files(const char *dir, const char *chain, const char *key, struct error *err);
void credentials_finish_replacing(const char *dir);
