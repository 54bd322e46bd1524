// A file that is written under a temporary name and then renamed.
#pragma once

#include <fcntl.h>
#include <sys/types.h>
#include <unistd.h>

// Creates an empty file for writing. An existing file of that name is removed, never opened: it would keep its owner,
// its mode and its readers, or lead somewhere else as a link.
// Returns the descriptor, or -1 and sets errno, which is EEXIST if the name cannot be taken over.
static inline int new_file_create(const char *path, mode_t mode)
{
	(void)unlink(path);
	return open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode);
}

// Writes all `n` bytes. Returns false and sets errno on failure.
static inline bool new_file_write(int fd, const void *bytes, size_t n)
{
	for (const char *at = bytes; n > 0;) {
		const ssize_t n_written = write(fd, at, n);
		if (n_written <= 0)
			return false;
		at += n_written;
		n -= (size_t)n_written;
	}
	return true;
}
