// Scoped variables (common/base/scope.h) for the resources of the C library. Their release keeps errno.
//
// The result of close is lost, so a function that writes a file must close it by hand and check that result.
#pragma once

#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/base/scope.h"

// Closes a file descriptor unless it is negative: SCOPED_FD const int fd = open(path, O_RDONLY | O_CLOEXEC);
#define SCOPED_FD SCOPED(close_scoped)

static inline void close_scoped(const int *fd)
{
	const int saved_errno = errno;
	if (*fd >= 0)
		(void)close(*fd);
	errno = saved_errno;
}

// Moves the file descriptor out of a scoped variable.
static inline int fd_take(int *fd)
{
	const int taken = *fd;
	*fd = -1;
	return taken;
}

// These are for SCOPED_PTR(fclose), SCOPED_PTR(closedir), and SCOPED_PTR(free) on a text that a library has allocated.
static inline void fclose_scoped(FILE **file)
{
	const int saved_errno = errno;
	if (*file != nullptr)
		(void)fclose(*file);
	errno = saved_errno;
}

static inline void closedir_scoped(DIR **dir)
{
	const int saved_errno = errno;
	if (*dir != nullptr)
		(void)closedir(*dir);
	errno = saved_errno;
}

SCOPED_PTR_DEFINE(char *, free)
