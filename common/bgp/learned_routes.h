// Reads which routers offer a default route. The routing daemon keeps each router's in a kernel table of its own, which
// routes no packet (bird_learned_table). The tables are read again after the kernel has reported a change of one.
// A route of the type `prohibit` stands for one that is marked with GRACEFUL_SHUTDOWN.
//
// A node may start while a leaf is cut off, so a file remembers the routers that have ever offered one, with lines like
// "ipv4 10.0.1.1". It lies beside the certificates, since only that directory outlives a reboot on every node.
// Threads: the control thread.
#pragma once

#include "common/bgp/bgp_config.h"
#include "common/packet/gateway_set.h"

#define LEARNED_ROUTES_FILE "default-routes"

struct learned_routes {
	const struct node_config *node; // borrowed, as is bgp
	const struct bgp_file_config *bgp;
	uint32_t announced_table;
	bool is_dirty;
	struct gateway_routes routes;
};

void learned_routes_init(struct learned_routes *l, const struct node_config *node, const struct bgp_file_config *bgp,
                         uint32_t announced_table);
// Marks the tables to be read again if this netlink notification may concern them.
void learned_routes_on_notice(struct learned_routes *l, const struct netlink_notice *n);

// Returns which routers offer a default route or have ever offered one, and saves the latter if they have changed. If
// the kernel cannot be queried, the last answer stands until the next call.
struct gateway_routes learned_routes_read(struct learned_routes *l, struct netlink *nl);
