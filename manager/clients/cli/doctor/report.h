// What `anantactl doctor` prints: a line for each check, and for each fault that it has found one with the repair.
#pragma once

#include <jansson.h>
#include <stdint.h>
#include <stdio.h>

enum check_word { CHECK_OK, CHECK_WARN, CHECK_FAIL };

struct report {
	json_t *
		lines; // [{"check":..,"result":"ok"|"warn"|"fail","text":..,"repair":..}]; repair is null where there is nothing to do
	uint32_t n_bad; // that are not CHECK_OK
};

void report_begin(struct report *r);

// Adds a line with one check's result to the report. `repair` is NULL if there is no repair to suggest.
void report_add(struct report *r, const char *check, enum check_word word, const char *repair, const char *format, ...)
	__attribute__((format(printf, 5, 6)));

void report_print(const struct report *r, bool has_colours, FILE *out);
// Frees the report's lines.
void report_end(struct report *r);
