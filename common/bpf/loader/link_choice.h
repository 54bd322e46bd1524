// Decides on which interface a pool's VIP is announced if the pool names none, and how its packets leave there. Pure.
#pragma once

#include "common/bpf/loader/route_choice.h"

#define LINK_NAME_BYTES 16 // IFNAMSIZ

// An address of the machine on an interface with ARP.
struct machine_subnet {
	struct ip_prefix own;
	char link[LINK_NAME_BYTES];
};

// Returns the name of the interface whose subnet contains the VIP, or NULL if there is none. The uplink comes first,
// and then the longest prefix.
const char *link_choice_find_on_link(const struct machine_subnet *all, uint32_t n, const char *uplink,
                                     const struct ip_addr *vip);

// Returns true if VIPs on these interfaces take `route` to its prefix. Any table counts, but the main one comes first,
// and then the lowest metric. `route` must be one of the routes in `f`.
bool link_choice_takes_route(const struct route_facts *f, const struct netlink_route *route, const uint32_t *indexes,
                             uint32_t n_indexes);
