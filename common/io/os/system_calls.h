// System calls that a seccomp filter may refuse, and whose callers have no way to return an error.
// Threads: any.
#pragma once

#include "common/base/error.h"

// Tries the system calls whose failure a mux or an agent would mistake for something else, such as a lost packet or a
// held lock. A filter refuses a call every time, so one test at the start is enough. ERR_IO names the call.
NODISCARD int system_calls_check(struct error *err);

// Logs the call and errno, and ends the process.
[[noreturn]] void system_calls_fail(const char *call);
