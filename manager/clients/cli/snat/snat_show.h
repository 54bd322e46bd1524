// The text of `anantactl snat show`.
#pragma once

#include <jansson.h>

void snat_show_print(const json_t *usage);
