// Decides how a shared uplink serves the remote addresses of a prefix, on a machine that also routes by other links.
//
// The helper that would let the filters ask the kernel's routes is reserved for programs under the GPL, so they get a
// copy of these decisions (docs/internals/shared-uplinks.md). Pure.
#pragma once

#include "common/io/netlink/netlink_objects.h"
#include "common/bpf/lib/maps.h"

enum { ROUTE_LINKS_MAX = 64, ROUTE_SAMPLES = 4 };

// An Ethernet interface other than the uplink, by which the machine reaches other machines.
struct route_link {
	uint32_t index;
	uint8_t mac[6];
	bool has_filters;
};

struct route_facts {
	uint32_t uplink; // its index
	bool has_strict_rp_filter; // on the uplink
	bool has_strict_rp_filter6; // IPv6 has no such sysctl, so this is firewalld's
	uint32_t n_routes;
	const struct netlink_route *routes; // the unicast routes of all tables, one for each next hop
	uint32_t n_links;
	struct route_link links[ROUTE_LINKS_MAX];
};

// False for routes that lead only to a single VM or container, or to link-local addresses.
bool route_choice_is_relevant(const struct netlink_route *route, uint32_t uplink);

// NULL: it is not among them.
const struct route_link *route_choice_find_link(const struct route_facts *f, uint32_t index);

// True if the main table routes the prefix by the uplink, and no table routes it elsewhere. It then needs no decision.
bool route_choice_is_plain(const struct route_facts *f, const struct ip_prefix *prefix);

// True if the next hop on the uplink depends only on a packet's destination, so that no rule can choose another.
bool route_choice_ignores_source(const struct route_facts *f);

// True if a route by the uplink may have several next hops, among which the kernel chooses by a hash.
bool route_choice_has_multipath(const struct route_facts *f);

// Makes the i-th of ROUTE_SAMPLES addresses that can stand for the prefix. False: a longer route has that one.
bool route_choice_sample(const struct route_facts *f, const struct ip_prefix *prefix, uint32_t i,
                         struct ip_addr *ret_addr);

// `reply` is the kernel's route from the machine's address to a sample. Its link_index is 0 if there is none.
struct shared_route route_choice_make(const struct route_facts *f, const struct ip_prefix *prefix,
                                      const struct netlink_route *reply);
