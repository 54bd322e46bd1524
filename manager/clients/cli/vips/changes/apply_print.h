// The text of `anantactl apply`.
#pragma once

#include "manager/clients/documents/config_files.h"

// Prints a result of the shape Transaction. `set` supplies the VIPs' names.
void apply_print(const json_t *result, const struct config_set *set);

void print_settings_changes(const json_t *changes);
