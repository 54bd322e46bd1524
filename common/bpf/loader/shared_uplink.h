// Runs a mux or an agent beside the machine's own network (docs/internals/shared-uplinks.md).
//
// The program drives a veth as its uplink, and tc filters pass it the packets that are its own. Veths and filters stay when the process ends, so
// that nothing leaks during a restart, and cached flows continue. The next process replaces the filters once it has a
// configuration.
// All functions that take a `struct shared_uplink *` do nothing for NULL, which stands for an uplink that is not shared.
// Threads: the control thread.
#pragma once

#include "common/io/netlink/netlink.h"
#include "common/io/node/node_config.h"
#include "common/model/objects/store.h"
#include "common/packet/neighbor.h"
#include "common/bpf/loader/overlaps.h"
#include "common/bpf/loader/pool_links.h"

struct shared_uplink;
struct xdp;

// Borrows `node`, and tells it the veth, the machine's MAC address and its gateways. For an uplink that is not shared, it removes what an earlier configuration has
// left and returns NULL. `max_flows`: of an agent as for steering_init, and of a mux its pins. ERR_NOT_FOUND,
// ERR_INVALID, ERR_CONFLICT, ERR_IO, ERR_NO_MEMORY.
NODISCARD int shared_uplink_create(struct node_config *node, enum node_role role, const struct filter_builds *builds,
                                   uint32_t max_flows, struct shared_uplink **ret_uplink, struct error *err);
void shared_uplink_destroy(struct shared_uplink *u);

// For reply_tables_restore.
struct steering *shared_uplink_steering(struct shared_uplink *u);

// NULL without `uplink.xdp`.
const struct xdp *shared_uplink_xdp(const struct shared_uplink *u);

// For the worker. NULL: there is no flow cache.
const struct cache_memory *shared_uplink_cache(const struct shared_uplink *u);

// Takes over the flows that an earlier agent's filters have opened (unread_reports.h). They open no more from then on,
// so the agent calls it just before it opens its ports.
void shared_uplink_fetch_reports(void *uplink);

// They can change with each update and with shared_uplink_restore.
const struct overlaps *shared_uplink_overlaps(const struct shared_uplink *u);
const struct pool_links *shared_uplink_pool_links(const struct shared_uplink *u);

// shared_uplink_restore calls the function when pool_links_of_vip may have other results.
void shared_uplink_watch_links(struct shared_uplink *u, void (*on_change)(void *listener), void *listener);

// An update is any number of these calls, and then shared_uplink_commit.
void shared_uplink_follow_vip(struct shared_uplink *u, const struct store *store, const struct ip_addr *vip);
void shared_uplink_set_addresses(struct shared_uplink *u, struct ip_prefix *prefixes, uint32_t n); // sorts them

// `is_all`: any VIP may have changed. If the kernel has refused a part of the update, the process sends itself SIGTERM, since it would attract
// packets that it does not get. A mux's uplink borrows the store from now on.
void shared_uplink_commit(struct shared_uplink *u, const struct store *store, bool is_all);

// Call it after each commit, once the worker serves that update. The first call replaces the filters of an earlier
// process, which have carried their cached flows until then.
void shared_uplink_take_over(struct shared_uplink *u);

// The `restore_uplink` of common/io/node/kernel_watch.h. If a veth is gone, or the interface has another index, MAC address or MTU, the process sends
// itself SIGTERM. It does so, too, when the machine's address has moved to another interface.
NODISCARD int shared_uplink_restore(void *uplink, uint32_t *repaired, struct error *err);

// The `sample_uplink` and `review_uplink` of common/io/node/kernel_watch.h.
void shared_uplink_sample(void *uplink);
bool shared_uplink_review(void *uplink, struct node_troubles *troubles);

// Makes the kernel the only next hop.
static inline void shared_uplink_route(struct neighbor_table *ip4, struct neighbor_table *ip6)
{
	const struct mac next_hop = { { SHARED_NEXT_HOP } };
	neighbor_table_fix(ip4, &next_hop);
	neighbor_table_fix(ip6, &next_hop);
}

// Claims the role in this network namespace until the process ends, as shared_uplink_create does. False: another process has it.
bool shared_uplink_claim_role(enum node_role role);

// Removes the role's veths and filters from all interfaces. ERR_IO.
NODISCARD int shared_uplink_remove(struct netlink *nl, enum node_role role, struct error *err);

// Gives all addresses back to the machine, after the program was stopped for good. An agent's filters stay, but only
// hold back the replies of the connections that it has delivered. It needs CAP_SYS_ADMIN. ERR_IO.
NODISCARD int shared_uplink_release(struct netlink *nl, enum node_role role, struct error *err);
