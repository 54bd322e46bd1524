// Runs a mux or an agent beside the machine's own network (docs/internals/shared-uplinks.md).
//
// The program drives a veth as its uplink, and tc filters pass it the packets that are its own. Veths and filters stay when the process ends, so
// that nothing leaks during a restart, and cached flows continue. The next process replaces the filters once it has a
// configuration.
// A mux with `uplink.xdp` has the same veth and filters on a dedicated uplink, where the machine gets no packets.
// All functions that take a `struct shared_uplink *` do nothing for NULL, which stands for an uplink without filters.
// Threads: the control thread.
#pragma once

#include "common/io/netlink/netlink.h"
#include "common/io/node/node_config.h"
#include "common/model/objects/store.h"
#include "common/model/uplink/nic_counts.h"
#include "common/packet/neighbor.h"
#include "common/bpf/loader/overlaps.h"
#include "common/bpf/loader/pool_links.h"

struct shared_uplink;
struct xdp;

// Sets up a shared uplink: creates the veths and loads the filters. It borrows `node`, and writes the veth, the
// machine's MAC address and its gateways to it. For an uplink without filters, it removes any remains of an earlier
// configuration, and sets *ret_uplink to NULL.
// For an agent, `max_flows` is as for filter_set_init. For a mux, it is the number of pins.
// Returns 0, ERR_NOT_FOUND, ERR_INVALID, ERR_CONFLICT, ERR_IO or ERR_NO_MEMORY.
NODISCARD int shared_uplink_create(struct node_config *node, enum node_role role, const struct filter_builds *builds,
                                   uint32_t max_flows, struct shared_uplink **ret_uplink, struct error *err);
void shared_uplink_destroy(struct shared_uplink *u);

// Returns the uplink's filter set, for example for reply_tables_restore.
struct filter_set *shared_uplink_steering(struct shared_uplink *u);

// Returns the uplink's XDP state, or NULL without `uplink.xdp`.
const struct xdp *shared_uplink_xdp(const struct shared_uplink *u);

// Returns a dedicated NIC's counters, which shared_uplink_review keeps current. Returns NULL for a shared uplink.
const struct nic_counts *shared_uplink_nic_counts(const struct shared_uplink *u);

// Returns the flow cache's memory for the worker, or NULL if there is no flow cache.
const struct cache_memory *shared_uplink_cache(const struct shared_uplink *u);

// Returns the source that an agent's machine sees when it is its own client.
struct ip_addr shared_uplink_hairpin(const struct shared_uplink *u, bool is_ip6);

// Returns the descriptor of an agent's filter for the interfaces of VMs, or 0 if there is no flow cache.
int shared_uplink_vm_filter(const struct shared_uplink *u);
// Returns true if other software has a tcx program at this interface's ingress, which runs before any tc filter.
bool shared_uplink_is_bypassed(uint32_t link_index);

// Takes over the flows that an earlier agent's filters have opened (unread_reports.h). Those filters open no more from
// then on, so the agent calls this just before it opens its ports.
void shared_uplink_fetch_reports(void *uplink);

struct assigned_address {
	struct ip_addr addr;
	bool is_needed; // otherwise it only stays if the machine has it
};

// Gives the machine's end of an agent's veth these VIPs, and removes all others. `u` may be NULL.
// Returns 0, ERR_IO or ERR_NO_MEMORY.
NODISCARD int shared_uplink_assign(struct shared_uplink *u, const struct assigned_address *list, uint32_t n,
                                   struct error *err);

// Keeps an agent's replies from leaving untranslated by an interface that was made anew, or has another MAC address.
// Call it as soon as the kernel reports a link.
void shared_uplink_guard_link(void *uplink, uint32_t link_index);

// Returns the VIPs whose address the machine has, too. They can change with each update and with shared_uplink_restore.
const struct overlaps *shared_uplink_overlaps(const struct shared_uplink *u);
// Returns the interfaces on which pools are announced. They can change with each update and with shared_uplink_restore.
const struct pool_links *shared_uplink_pool_links(const struct shared_uplink *u);

// Registers a function that shared_uplink_restore calls when pool_links_of_vip may have other results.
void shared_uplink_watch_links(struct shared_uplink *u, void (*on_change)(void *listener), void *listener);

// Updates the filters for one VIP, which may be new, changed or deleted. An update is any number of calls of this
// function and shared_uplink_set_addresses, and then shared_uplink_commit.
void shared_uplink_follow_vip(struct shared_uplink *u, const struct store *store, const struct ip_addr *vip);
// Replaces the addresses that the program takes in addition to its VIPs, as part of an update. It sorts `prefixes`.
void shared_uplink_set_addresses(struct shared_uplink *u, struct ip_prefix *prefixes, uint32_t n);
// Replaces the prefixes whose packets a mux relays to members, as part of an update. They must be sorted.
void shared_uplink_set_relayed(struct shared_uplink *u, const struct ip_prefix *prefixes, uint32_t n);

// Completes an update of the filters. `is_all` says that any VIP may have changed. If the kernel has refused a part of
// the update, the process sends itself SIGTERM, since it would attract packets that it does not get.
// The uplink borrows the store from now on.
void shared_uplink_commit(struct shared_uplink *u, const struct store *store, bool is_all);

// Replaces the filters of an earlier process, which have carried their cached flows until then. Call it after each
// commit, once the worker serves that update. Only the first call has an effect.
void shared_uplink_take_over(struct shared_uplink *u);

// Repairs the uplink's veths, filters and routes. It is the `restore_uplink` of common/io/node/kernel_watch.h.
// If a veth is gone, or the interface has another index, MAC address or MTU, the process sends itself SIGTERM. It does
// so, too, when the machine's address has moved to another interface.
NODISCARD int shared_uplink_restore(void *uplink, uint32_t *repaired, struct error *err);

// Reads the state of tcx and XDP, whose changes have no notification. It is the `sample_uplink` of
// common/io/node/kernel_watch.h.
void shared_uplink_sample(void *uplink);
// Begins and ends the uplink's troubles, and grows the filters' tables if needed. Returns true if shared_uplink_restore
// is due. It is the `review_uplink` of common/io/node/kernel_watch.h.
bool shared_uplink_review(void *uplink, struct node_troubles *troubles);

// Makes the kernel the only next hop of both neighbor tables.
static inline void shared_uplink_route(struct neighbor_table *ip4, struct neighbor_table *ip6)
{
	const struct mac next_hop = { { SHARED_NEXT_HOP } };
	neighbor_table_fix(ip4, &next_hop);
	neighbor_table_fix(ip6, &next_hop);
}

// Claims the role in this network namespace until the process ends, as shared_uplink_create does.
// Returns false if another process has the role.
bool shared_uplink_claim_role(enum node_role role);

// Removes the role's veths, and its filters from all interfaces. Returns 0 or ERR_IO.
NODISCARD int shared_uplink_remove(struct netlink *nl, enum node_role role, struct error *err);

// Gives all addresses back to the machine, after the program was stopped for good. An agent's filters stay, but only
// hold back the replies of the connections that it has delivered. It needs CAP_SYS_ADMIN. Returns 0 or ERR_IO.
NODISCARD int shared_uplink_release(struct netlink *nl, enum node_role role, struct error *err);
