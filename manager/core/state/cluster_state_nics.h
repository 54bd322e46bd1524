// Keeps the policies of a NIC's addresses alike (nic_rules.h). Included by cluster_state*.c only.
#pragma once

#include "manager/core/state/cluster_state_parts.h"

// Gives an address that is about to join a NIC the NIC's policy. *ret_is_inherited says whether the NIC has one.
NODISCARD int cluster_state_inherit_policy(struct cluster_state *s, const struct dip_info *dip, bool *ret_is_inherited,
                                           struct progress *p, struct error *err);

// Carries the change of an address's policy over to the other addresses of its NIC. `before` restores the earlier
// policy. `named_parts` are carried over even if they have not changed.
NODISCARD int cluster_state_spread_policy(struct cluster_state *s, const struct change *before, uint8_t named_parts,
                                          struct progress *p, struct error *err);
