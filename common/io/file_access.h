// May this process use a file? access(2) cannot say: for a user other than root it ignores capabilities, which the units grant.
#pragma once

#include <fcntl.h>
#include <stdbool.h>
#include <unistd.h>

// `mode` as of access(2). False sets errno.
static inline bool file_is_accessible(const char *path, int mode)
{
	return faccessat(AT_FDCWD, path, mode, AT_EACCESS) == 0;
}
