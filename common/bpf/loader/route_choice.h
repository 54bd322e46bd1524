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

// Returns true if a route can matter for clients. Routes that lead only to a single VM or container, or to link-local
// addresses, do not.
bool route_choice_is_relevant(const struct netlink_route *route, uint32_t uplink);

// Returns the link in `f` with this interface index, or NULL if there is none.
const struct route_link *route_choice_find_link(const struct route_facts *f, uint32_t index);

// Returns true if the main table routes the prefix by the uplink, and no table routes it elsewhere.
// Such a prefix needs no decision.
bool route_choice_is_plain(const struct route_facts *f, const struct ip_prefix *prefix);

// Returns true if the next hop on the uplink depends only on a packet's destination, so that no rule can choose
// another.
bool route_choice_ignores_source(const struct route_facts *f);

// Returns true if a route by the uplink may have several next hops, among which the kernel chooses by a hash.
bool route_choice_has_multipath(const struct route_facts *f);

// Makes the i-th of ROUTE_SAMPLES addresses that can stand for the prefix. Returns false if a longer route covers that
// address.
bool route_choice_sample(const struct route_facts *f, const struct ip_prefix *prefix, uint32_t i,
                         struct ip_addr *ret_addr);

// Decides on which interface the machine gets the packets from a prefix, and by which a VIP's packets leave for it.
// `reply` is the kernel's route from the machine's address to a sample. Its link_index is 0 if there is none.
struct shared_route route_choice_make(const struct route_facts *f, const struct ip_prefix *prefix,
                                      const struct netlink_route *reply);
