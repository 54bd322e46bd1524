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

struct credentials_file {
	char *text; // NULL: it cannot be read, and `error` says why
	struct credentials_mark mark;
	struct error error;
};

// Reads the three files, so that the key and the certificate belong together, even if another process is replacing them
// or crashed while it did. It takes no lock and writes nothing, so a reader cannot hold up a daemon.
void credentials_read_files(const char *dir, struct credentials_file ret_files[CREDENTIALS_FILES]);
void credentials_free_files(struct credentials_file files[CREDENTIALS_FILES]);

// Returns true if the file's present version differs from `mark`. A missing file has a mark that is all 0.
bool credentials_file_has_changed(const char *dir, int file, const struct credentials_mark *mark);

// Replaces tls.crt and tls.key, or fails with ERR_IO. credentials_finish_replacing repairs a crash between the two.
NODISCARD int credentials_replace_files(const char *dir, const char *chain, const char *key, struct error *err);
// Moves the new certificate into place if a crash in credentials_replace_files has replaced only the key.
void credentials_finish_replacing(const char *dir);
