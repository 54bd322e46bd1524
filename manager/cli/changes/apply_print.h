// The text of plans and of `anantactl apply`.
#pragma once

#include "manager/core/state/protections.h"
#include "manager/documents/config_files.h"

// A result of the shape Transaction. The set has the VIPs' names.
void apply_print(const json_t *result, const struct config_set *set);

void print_settings_changes(const json_t *changes);
void plan_print(const json_t *plan);
void plan_print_lost(const struct lost_protections *lost); // as warnings, on stderr
