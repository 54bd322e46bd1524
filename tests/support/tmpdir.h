// Where a test keeps its files. On virtual time that is tmpfs (virtual_time/virtual_time.h).
#pragma once

#include <stdlib.h>

static inline const char *test_tmpdir(void)
{
	const char *dir = getenv("TMPDIR");
	return dir != NULL ? dir : "/tmp";
}
