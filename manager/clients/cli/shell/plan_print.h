// The text of plans.
#pragma once

#include <jansson.h>

#include "manager/core/state/protections.h"

void plan_print(const json_t *plan);
void plan_print_lost(const struct lost_protections *lost); // as warnings, on stderr
