// Routes the kernel's own traffic on a dedicated uplink.
//
// The tap's default routes follow the chosen gateway. They rank behind those of a login NIC, so a table of the program
// has copies, and rules send packets from the node's addresses there. kernel_watch.h restores all of these.
// Threads: the control thread.
#pragma once

#include "common/io/netlink/netlink.h"
#include "common/io/node/node_config.h"

struct tap_routes {
	struct netlink *netlink; // borrowed; NULL: there is no tap
	enum node_role role;
	struct netlink_route defaults[2]; // of the main table, by is_ip6; link_index 0: none
};

// Takes over the default routes that the process has claimed for the tap. If the kernel has no routing rules, it only
// logs a warning.
void tap_routes_init(struct tap_routes *t, struct netlink *nl, const struct node_config *node, enum node_role role);
// Removes the program's routing rules. Accepts a zeroed struct.
void tap_routes_fini(struct tap_routes *t);

// Points the tap's default route of one family at `gateway`. After a failure, the next call tries again.
void tap_routes_use(struct tap_routes *t, bool is_ip6, const struct ip_addr *gateway);

// Removes the routing rules of this role, such as those that a killed program has left behind. Such rules do no harm,
// since their routes have gone with the tap.
void tap_routes_remove(struct netlink *nl, enum node_role role);
