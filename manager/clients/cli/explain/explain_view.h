// Prints the result of explain.show.
#pragma once

#include <jansson.h>

void explain_view_print(const json_t *result);
