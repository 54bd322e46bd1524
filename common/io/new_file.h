// A file that is written under a temporary name and then renamed.
#pragma once

#include <fcntl.h>
#include <sys/types.h>
#include <unistd.h>

// Creates an empty file for writing. Whatever had the name is removed, never opened: it would keep its owner, its mode and its readers, or
// lead somewhere else as a link. Returns the descriptor, or -1 with errno; EEXIST if the name cannot be taken over.
static inline int new_file_create(const char *path, mode_t mode)
{
	(void)unlink(path);
	return open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode);
}
