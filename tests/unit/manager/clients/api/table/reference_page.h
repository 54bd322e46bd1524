// Prints docs/reference/api.md from the rows of the operations.
#pragma once

#include <stdio.h>

void reference_page_print(FILE *out);
