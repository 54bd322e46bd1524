// The line that says which share of the packets the kernel carries, and why not the rest.
#pragma once

#include <jansson.h>
#include <stdio.h>

// Prints the line for a KernelShare, or nothing if `share` is NULL or has no packets. `nodes` is "muxes" or "hosts" for
// a VIP's share, and NULL for a node's own.
void kernel_view_print(FILE *out, const json_t *share, const char *nodes);
