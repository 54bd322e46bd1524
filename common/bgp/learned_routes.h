// Reads which routers offer a default route. The routing daemon keeps each router's in a kernel table of its own, which
// routes no packet (bird_learned_table). The tables are read again after the kernel has reported a change of one.
// Threads: the control thread.
#pragma once

#include "common/bgp/bgp_config.h"
#include "common/packet/gateway_set.h"

struct learned_routes {
	const struct node_config *node; // borrowed, as is bgp
	const struct bgp_file_config *bgp;
	uint32_t announced_table;
	bool is_dirty;
	uint32_t has_default[2]; // as in struct gateway_routes
};

void learned_routes_init(struct learned_routes *l, const struct node_config *node, const struct bgp_file_config *bgp,
                         uint32_t announced_table);
void learned_routes_on_notice(struct learned_routes *l, const struct netlink_notice *n);

// If the kernel cannot be asked, the last answer stands until the next call.
struct gateway_routes learned_routes_read(struct learned_routes *l, struct netlink *nl);
