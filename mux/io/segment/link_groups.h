// Joins the solicited-node groups of the IPv6 VIPs on each link of a segment. Threads: the control thread.
#pragma once

#include "common/io/node/uplink/node_groups.h"
#include "mux/core/segment/segment.h"

struct link_groups { // all 0 at first
	struct node_groups *of_link[SEGMENT_LINKS]; // NULL until a VIP needs it
	uint32_t indexes[SEGMENT_LINKS];
};

void link_groups_fini(struct link_groups *g);

// Sets the interface index of a link. If the index changes, the link leaves all its groups.
void link_groups_set_index(struct link_groups *g, uint32_t number, uint32_t index);

// Joins the VIP's group on a set of links, as node_groups_join does. Returns false if that fails on any link.
bool link_groups_join(struct link_groups *g, uint32_t links, uint32_t slot, const struct ip_addr *vip);
// Leaves the group of the slot's VIP on a set of links, as node_groups_leave does.
void link_groups_leave(struct link_groups *g, uint32_t links, uint32_t slot);
