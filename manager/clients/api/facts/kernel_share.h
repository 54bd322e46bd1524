// The share of packets that the kernel carries on shared uplinks, and the reasons for the rest, as a KernelShare.
// Pure functions.
#pragma once

#include <jansson.h>

#include "common/wire/message.h"

// Of one VIP, at its muxes or at its hosts. It begins zeroed.
struct kernel_share {
	struct punt_counts counts;
	uint32_t n_nodes;
	uint32_t n_omitted; // nodes that have no shared uplink, or do not answer
};

// Adds a node's carried and punted packets to the sum. The node must have been queried for the VIP's arrivals.
void kernel_share_add(struct kernel_share *s, const struct node_status *node);

// Returns the sum in the shape KernelShare, or NULL if no node counts its punts.
json_t *kernel_share_make(const struct kernel_share *s);
// Returns a VipPath, which says whether the VIP's packets reach its servers in tunnels, and why. `muxes` must have been
// queried for the VIP's arrivals. Returns NULL if none of them has forwarded a packet on a shared uplink.
json_t *kernel_share_make_path(const struct vip_config *vip, const struct node_status *muxes, uint32_t n_muxes);
// Returns the KernelShare of one node, computed from its counters, or NULL if the node does not count its punts.
json_t *kernel_share_make_of_node(const struct node_status *node);
