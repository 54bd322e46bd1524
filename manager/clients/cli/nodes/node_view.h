// Prints the shapes Mux and Host.
#pragma once

#include <stdbool.h>

#include "manager/clients/cli/shell/table.h"

void node_view_add_row(struct table *t, json_t *node); // it alters the node

void node_view_print(const json_t *node);
