// A table of text for people: columns as wide as they need, numbers to the right, two spaces between, no decoration.
//
// For a program that runs once: when memory is short it ends.
#pragma once

#include <jansson.h>
#include <stdint.h>
#include <stdio.h>

struct table;

// Titles as "NAME ADDRESS STATE <PACKETS": a '<' in front makes a column of numbers, and a '?' before that one that is left out if it is empty.
// An '@' in front marks addresses that may be DIPs, and a '~' sentences that may name some (member_names.h).
struct table *table_create(const char *titles);
void table_destroy(struct table *t);

// Adds the next cell; rows fill from left to right. An empty text is shown as "-".
void table_add(struct table *t, const char *text);
void table_add_u64(struct table *t, uint64_t value);

// A table that is wider than the terminal is printed without its empty columns.
void table_print(const struct table *t, FILE *out);

// Prints the rows of a listing, an array of objects as -o json has them, and frees them. A column shows the member that is called like its
// title, in small letters and with '_' for '-', or the one behind a '=': "DIP HOST <USED=agent.used". Null is "-", like what is not there.
// A list of strings is joined by commas.
void table_print_rows(const char *titles, json_t *rows);
void table_add_row(struct table *t, const json_t *row); // one such row

// For a table that is too long for memory: add and drop each row, which sets the widths, then add and flush each row.
void table_drop_rows(struct table *t);
void table_flush(struct table *t, FILE *out); // prints the rows, the first time with the titles, and drops them
