// Runs a program and collects its output, within limits of size and time. No shell is involved.
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "common/base/error.h"

struct child_output {
	char *text; // standard output, for memory_free; NULL only without memory. It has blanks in place of zero bytes
	size_t n;
	char complaint[ERROR_TEXT_BYTES]; // the whole lines of standard error that fit
	int status; // the exit code; -1: there is none
};

// Runs argv[0], which it searches in PATH and then in /usr/sbin, and waits for it. Always fills *out.
// After ERR_LIMIT or ERR_TIMEOUT the program was killed, and the text has its whole lines so far. The other errors are
// ERR_NOT_FOUND, ERR_IO and ERR_NO_MEMORY.
NODISCARD int child_run(const char *const *argv, size_t max_bytes, uint32_t timeout_ms, struct child_output *out,
                        struct error *err);
