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

// Searches PATH, and then /usr/sbin. ERR_LIMIT and ERR_TIMEOUT: the program was killed, and the text has its whole lines so far.
// ERR_NOT_FOUND, ERR_IO, ERR_NO_MEMORY. *out is filled in any case.
NODISCARD int child_run(const char *const *argv, size_t max_bytes, uint32_t timeout_ms, struct child_output *out,
                        struct error *err);
