// Prints the shapes Address and AddressDetails.
#pragma once

#include "manager/cli/shell/table.h"

struct table *dip_view_create_table(void);
void dip_view_add_row(struct table *t, json_t *address); // it alters the address

// One line for each field, and then the refused packets.
void dip_view_print(json_t *details);
