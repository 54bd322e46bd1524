// May this process use a file? access(2) cannot say: for a user other than root it ignores capabilities, which the units grant.
#pragma once

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

// Returns true if this process may access the file in `mode`, which is as for access(2). Otherwise it sets errno.
static inline bool file_is_accessible(const char *path, int mode)
{
	if (faccessat(AT_FDCWD, path, mode, AT_EACCESS) == 0)
		return true;
	return errno == EPERM && access(path, mode) == 0; // glibc falls back from faccessat2 only after ENOSYS
}
