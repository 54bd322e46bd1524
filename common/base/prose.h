// Sentences and lists for people, in fixed buffers. Text that does not fit is cut between characters and ends in "...".
//
// Names, paths and anything else that a program reads use text.h, whose result says whether it fits. Pure.
#pragma once

#include <stdarg.h>
#include <stddef.h>

// Formats text into `buf`, and ends it with "..." if it does not fit. `size` is the size of the buffer, at least 4.
void prose_vformat(char *buf, size_t size, const char *format, va_list args) __attribute__((format(printf, 3, 0)));
// Appends formatted text to `buf`, and ends it with "..." if it does not fit. `size` is the size of the whole buffer,
// at least 4.
void prose_append(char *buf, size_t size, const char *format, ...) __attribute__((format(printf, 3, 4)));
