// The part of the state that says how the endpoints of one VIP fare: a reader who wants to know what a change of a VIP means needs no more.
//
//   the cluster, its settings, the VIP and its history; of each DIP where it is attached, its drains, what its probes and its VM's port
//   say, and whether its host is gone
//
// Rules that keep objects apart (rules.h) cannot be checked with it: other VIPs, nodes and managers are left out.
// Cost: O(log n) per DIP and mark, whatever the cluster holds.
#pragma once

#include "common/model/objects/store.h"

// Lists the objects of the VIP's context as puts. `dips` are the DIPs that the VIP has or is to have, in ascending
// order and each once. Returns ERR_NO_MEMORY and leaves *ret_list unchanged if out of memory.
NODISCARD int vip_context_get(const struct store *s, const struct ip_addr *vip, const struct ip_addr *dips,
                              uint32_t n_dips, struct change_list *ret_list);
