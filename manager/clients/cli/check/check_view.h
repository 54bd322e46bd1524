// A check's verdict for people and for programs.
#pragma once

#include <jansson.h>
#include <stdio.h>

#include "manager/clients/cli/check/verdict.h"

void check_view_print(const struct check *c, const struct check_verdict *v, FILE *out);
json_t *check_view_json(const struct check *c, const struct check_verdict *v);
