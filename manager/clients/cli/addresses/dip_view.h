// Prints the shapes Address and AddressDetails.
#pragma once

#include <stdbool.h>

#include "manager/clients/cli/shell/table.h"

struct table *dip_view_create_table(void);

// A server's DIP bears the name of its host. Tables leave that name out, so a table of servers has no column VM.
bool dip_view_is_server(const json_t *row);

void dip_view_add_row(struct table *t, json_t *address); // it alters the address

// One line for each field, and then the refused packets.
void dip_view_print(json_t *details);
