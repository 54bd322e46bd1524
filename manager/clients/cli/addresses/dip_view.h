// Prints the shapes Address and AddressDetails.
#pragma once

#include "manager/clients/cli/shell/table.h"

struct table *dip_view_create_table(void);

// Returns true if the row is a server's DIP, which bears the name of its host. Tables leave that name out, so a table
// of servers has no column VM.
bool dip_view_is_server(const json_t *row);

// Adds an Address to the table as a row. It modifies `address`.
void dip_view_add_row(struct table *t, json_t *address);

// Prints an AddressDetails: one line for each field, and then the refused packets.
void dip_view_print(json_t *details);
