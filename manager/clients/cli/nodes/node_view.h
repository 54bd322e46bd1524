// Prints the shapes Mux and Host.
#pragma once

#include "manager/clients/cli/shell/table.h"

// Adds a Mux or a Host to the table as a row. It modifies `node`.
void node_view_add_row(struct table *t, json_t *node);

void node_view_print(const json_t *node);
