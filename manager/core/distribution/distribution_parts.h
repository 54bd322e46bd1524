// What the files of distribution share. Included by distribution*.c only.
#pragma once

#include "manager/core/distribution/distribution.h"

// Are there leases to send now?
bool distribution_leases_are_due(const struct distribution *d, const struct cluster_state *s, uint64_t lease_floor);

// Fills in the leases of an update that has its objects, and the version that they lead to; all leases where a delta cannot be. They count as
// sent. After ERR_NO_MEMORY, `d` is of no use.
NODISCARD int distribution_take_leases(struct distribution *d, const struct cluster_state *s, uint64_t lease_floor,
                                       struct distribution_update *u);
