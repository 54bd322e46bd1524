// The screen of `anantactl status`: the verdict, what is wrong, and a line on each kind of part.
#pragma once

#include <jansson.h>
#include <stdio.h>

#include "manager/clients/cli/shell/command.h"

// A line for each finding, but no more than so many of a kind: 20,000 VIPs may have the same fault.
#define FINDINGS_SHOWN_PER_KIND 5

// Prints the result of status.show.
void status_view_print(const json_t *status, bool has_colours, FILE *out);

// Prints each note on a line of its own, with `before` as its prefix.
void status_view_print_notes(const json_t *notes, const char *before, FILE *out);

// Returns true if standard output is a terminal and NO_COLOR (no-color.org) is not set.
bool status_view_has_colours(void);

// Around a word, when there are colours; "" else.
#define COLOUR_RED "\033[31m"
#define COLOUR_YELLOW "\033[33m"
#define COLOUR_GREEN "\033[32m"
#define COLOUR_NONE "\033[0m"
