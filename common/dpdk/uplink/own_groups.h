// Names the node's own IPv6 groups to a dedicated uplink's NIC, in case it does not deliver all multicast.
//
// The port asks for all multicast, but an untrusted virtual function is refused, and i40e even reports success. Without
// these groups no neighbor could resolve the node's addresses. Threads: the control thread.
#pragma once

#include "common/dpdk/port.h"

// Joins the node's IPv6 multicast groups on the port. Returns a descriptor that holds the memberships of an interface,
// or -1. A device needs another call after a reset. `tap_mac` may be NULL if the tap has the port's MAC.
int own_groups_join(const struct dpdk_port *port, const struct node_config *node, const struct mac *tap_mac);
