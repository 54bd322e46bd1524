// Fills the filters' sets of VIPs and muxes from the store.
// The functions that change a set return false if the kernel refuses, and leave the cause in errno.
// Threads: the control thread.
#pragma once

#include "common/io/node/node_config.h"
#include "common/model/objects/store.h"
#include "common/bpf/loader/filter_set.h"

// Returns true if the VIP belongs in ADDRESS_SET_VIPS.
bool address_sets_want_vip(enum node_role role, const struct store *store, const struct ip_addr *vip);

// Updates the filters' sets for one VIP, which may be new, changed or deleted.
bool address_sets_follow_vip(struct filter_set *s, enum node_role role, const struct store *store,
                             const struct ip_addr *vip);

// Removes all VIPs that no longer belong in their sets.
bool address_sets_prune_vips(struct filter_set *s, enum node_role role, const struct store *store);

// Updates an agent's set of the muxes' addresses and outer sources.
bool address_sets_follow_muxes(struct filter_set *s, const struct store *store);
