// Prints the shapes Mux and Host.
#pragma once

#include <stdbool.h>

#include "manager/cli/shell/table.h"

struct table *node_view_create_table(bool of_muxes);
void node_view_add_row(struct table *t, json_t *node); // it alters the node

void node_view_print(const json_t *node);
