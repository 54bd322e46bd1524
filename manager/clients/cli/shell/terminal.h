// Standard output as people see it: its width, text that is wrapped to it, and what happens when it cannot be written.
#pragma once

#include <stddef.h>

// Returns the output's width: COLUMNS, or else the terminal's. Returns SIZE_MAX if a program reads the output.
size_t terminal_width(void);

// Prints the text wrapped to the output's width, and ends the line. The text begins in `column`, and further lines
// begin in column `indent`. Words in brackets stay together.
void terminal_print_wrapped(const char *text, size_t column, size_t indent);

// Flushes standard output. Returns false, and says so on stderr, if any output was lost. A reader that has closed its
// pipe (`| head`) is no loss.
bool terminal_finish(void);
