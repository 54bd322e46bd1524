// The text of plans.
#pragma once

#include <jansson.h>

#include "manager/core/state/protections.h"

void plan_print(const json_t *plan);
// Prints each lost protection as a warning on stderr.
void plan_print_lost(const struct lost_protections *lost);

// Prints a list of the shape FieldChange, one indented line for each item.
void plan_print_changes(const json_t *changes);

// Prints a line like "  groups: web, ssh", unless the value is NULL.
void plan_print_value(const char *title, const json_t *value);
