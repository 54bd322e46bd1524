// Has the kernel join the solicited-node groups of IPv6 addresses for which the program answers, so that switches with
// MLD snooping deliver their solicitations. The caller numbers the addresses by slots, below LIMIT_VIPS.
//
// The kernel sends the reports and answers queries. It searches its groups linearly, which is why their number is bounded.
// Threads: the control thread.
#pragma once

#include "common/model/ip_addr.h"
#include "common/model/limits.h"

#define NODE_GROUPS_MAX 4096
#define NODE_GROUPS_PER_SOCKET 128 // they fit into the smallest default of net.core.optmem_max

struct node_groups {
	uint32_t link_index;
	uint32_t n_high; // no place from here on was ever used
	struct {
		struct ip_addr addr;
		uint32_t n_users;
	} groups[NODE_GROUPS_MAX];
	int fds[NODE_GROUPS_MAX / NODE_GROUPS_PER_SOCKET];
	uint16_t places[LIMIT_VIPS]; // of each slot's group, plus 1; 0: it has joined none
};

// Prepares `g`, which must be zeroed, to join groups on the interface.
void node_groups_init(struct node_groups *g, const char *interface);
void node_groups_fini(struct node_groups *g);

// Joins the solicited-node group of `vip` for this slot, unless the slot has already joined a group. Returns false if
// there are too many groups, or if the kernel refuses.
bool node_groups_join(struct node_groups *g, uint32_t slot, const struct ip_addr *vip);
void node_groups_leave(struct node_groups *g, uint32_t slot);
