// Standard output as people see it: its width, text that is wrapped to it, and what happens when it cannot be written.
#pragma once

#include <stdbool.h>
#include <stddef.h>

// COLUMNS, or else the terminal's. SIZE_MAX: the output is read by a program.
size_t terminal_width(void);

// Prints the text and ends the line. It begins in this column, and further lines begin in column `indent`. Words in brackets stay together.
void terminal_print_wrapped(const char *text, size_t column, size_t indent);

// Writes what is buffered. False: something was lost, and a sentence on stderr says so. A reader that has had enough (`| head`) is no loss.
bool terminal_finish(void);
