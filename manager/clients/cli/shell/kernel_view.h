// The line that says which share of the packets the kernel carries, and why not the rest.
#pragma once

#include <jansson.h>
#include <stdio.h>

// Takes a KernelShare, and prints nothing if it is NULL or has no packets. `nodes` is "muxes" or "hosts" for a VIP's
// share, and NULL for a node's own.
void kernel_view_print(FILE *out, const json_t *share, const char *nodes);
