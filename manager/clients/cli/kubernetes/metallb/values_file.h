// Writes the values as a YAML file for Helm, with the notes as comments.
#pragma once

#include <stdio.h>

#include "manager/clients/cli/kubernetes/metallb/values.h"

void metallb_values_print(const struct metallb_values *v, FILE *out);
