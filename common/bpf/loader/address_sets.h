// Fills the filters' sets of VIPs and muxes from the store.
// The functions that change a set return false if the kernel refuses, and leave the cause in errno.
// Threads: the control thread.
#pragma once

#include "common/io/node/node_config.h"
#include "common/model/objects/store.h"
#include "common/bpf/loader/steering.h"

// Does the VIP belong in STEERING_VIPS?
bool address_sets_want_vip(enum node_role role, const struct store *store, const struct ip_addr *vip);

// The VIP may be new, changed or deleted.
bool address_sets_follow_vip(struct steering *s, enum node_role role, const struct store *store,
                             const struct ip_addr *vip);

// Removes all VIPs that no longer belong in their sets.
bool address_sets_prune_vips(struct steering *s, enum node_role role, const struct store *store);

// For an agent.
bool address_sets_follow_muxes(struct steering *s, const struct store *store);
