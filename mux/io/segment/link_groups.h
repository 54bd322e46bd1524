// Joins the solicited-node groups of the IPv6 VIPs on each link of a segment. Threads: the control thread.
#pragma once

#include "common/io/node/uplink/node_groups.h"
#include "mux/core/segment/segment.h"

struct link_groups { // all 0 at first
	struct node_groups *of_link[SEGMENT_LINKS]; // NULL until a VIP needs it
	uint32_t indexes[SEGMENT_LINKS];
};

void link_groups_fini(struct link_groups *g);

// Says which interface has this number. If that is a change, all its groups are left.
void link_groups_set_index(struct link_groups *g, uint32_t number, uint32_t index);

// As node_groups_join and node_groups_leave, on a set of links.
bool link_groups_join(struct link_groups *g, uint32_t links, uint32_t slot, const struct ip_addr *vip);
void link_groups_leave(struct link_groups *g, uint32_t links, uint32_t slot);
