// Lets a shared uplink work on a machine whose routes to clients use other interfaces, such as a second NIC.
//
// It keeps the filters' copy of the routes up to date. An agent also puts filters on those interfaces, which catch the
// machine's replies, and reports `no-client-route` for a client whose replies no filter can catch.
// Both programs put filters on the interfaces of pool_links.h.
// A machine with more than SHARED_ROUTES_MAX routes is served by its uplink alone, until the program restarts.
// Threads: the control thread.
#pragma once

#include <net/if.h>

#include "common/io/netlink/netlink.h"
#include "common/io/node/node_config.h"
#include "common/io/node/node_troubles.h"
#include "common/bpf/loader/link_routes.h"

#define OTHER_LINKS_TROUBLE_MS 60000 // how long the trouble lasts after the last unanswered SYN

struct other_links {
	const struct node_config *node; // these four are borrowed
	struct netlink *nl;
	struct filter_set *filter_set;
	struct pool_links *pool_links;
	struct link_routes link_routes;
	struct error link_routes_failure; // from the last update, which goes on without the link routes
	struct netlink *firewalld; // NULL until an agent sees an IPv6 route by another interface
	struct route_facts facts; // has the routes only during an update
	char guarded[ROUTE_LINKS_MAX][IF_NAMESIZE]; // the names of the last links that have got the filters
	uint32_t n_guarded; // counts on beyond that
	bool has_too_many_routes;
	bool has_too_many_links;
	uint32_t n_keys;
	struct shared_prefix keys[SHARED_ROUTES_MAX]; // the prefixes in the filters' copy of the routes
	struct shared_unanswered unanswered; // at the last poll
	struct ip_addr client; // the client that the trouble names; unspecified: there is none
	uint64_t trouble_ends_ms;
};

// Reads the machine's routes, and brings the filters on its other interfaces and their copy of the routes up to date.
// Without `replaces`, an earlier process keeps its filters. It adds to `repaired` as kernel_repair_link does.
// Returns 0, ERR_IO or ERR_NO_MEMORY.
NODISCARD int other_links_update(struct other_links *o, bool replaces, uint32_t *repaired, struct error *err);

// Puts the filters on a link at once, if it is the uplink or an earlier link of its name has had them. A network
// manager may make an interface anew, and without filters its first replies would leave with the machine's address.
void other_links_guard(const struct other_links *o, const struct netlink_link *link, bool is_uplink);

void other_links_fini(struct other_links *o);

// Returns true if firewalld's reverse path filter for IPv6 has changed, so that an update is due. The kernel's watch
// sees no change of the firewall, so call this in each poll.
bool other_links_has_firewall_changed(const struct other_links *o);

// Returns true if this interface has the filters, or needs them.
bool other_links_has(const struct other_links *o, uint32_t link_index);

// Begins or ends the trouble no-client-route. Call it at least once a second.
void other_links_poll(struct other_links *o, struct node_troubles *troubles, uint64_t now_ms);
