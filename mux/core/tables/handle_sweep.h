// Takes back the handles of IPv6 addresses that neither tables nor SNAT maps use any more, so that VMs can come and go for ever.
//
// A pin may still name such a handle. That does no harm, since a pin counts only for a DIP that its endpoint has.
// Threads: the one that changes the tables, while both of the pair are equal.
#pragma once

#include "mux/core/tables/tables.h"

// Frees the handles that the tables no longer use. It passes over all tables, so call it only when
// addr_handles_should_sweep says so. Frees nothing if out of memory.
void handle_sweep(struct addr_handles *handles, const struct mux_tables *t);
