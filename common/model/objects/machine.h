// A machine whose agent shares its uplink is a backend itself: each address of its host is also a DIP.
//
// The managers derive these DIPs from the host. They bear the host's name in place of a VM's, and have no MAC.
#pragma once

#include <string.h>

#include "common/model/objects/store.h"
#include "common/model/shared_names.h"

// Returns true if the DIP is a host's own address, and not a VM's. Accepts NULL.
static inline bool dip_info_is_machine(const struct dip_info *dip)
{
	return dip != nullptr && strcmp(dip->interface, SHARED_MACHINE_PORT) == 0;
}

// Returns true if `addr` is one of the node's own addresses.
static inline bool node_info_has_addr(const struct node_info *node, const struct ip_addr *addr)
{
	return !ip_addr_is_unspecified(addr) && (ip_addr_equal(addr, &node->addr) || ip_addr_equal(addr, &node->addr6));
}

// Returns true if the node shares its uplink, and `addr` is one of its own addresses. `node` may be NULL.
static inline bool node_info_shares(const struct node_info *node, const struct ip_addr *addr)
{
	return node != nullptr && node->is_shared && node_info_has_addr(node, addr);
}

// Returns the host that has this DIP as its own address, or NULL.
static inline const struct node_info *store_lookup_machine(const struct store *s, const struct ip_addr *addr)
{
	const struct dip_info *dip = store_lookup_dip(s, addr);
	const struct node_info *host = dip_info_is_machine(dip) ? store_lookup_host(s, dip->host) : nullptr;
	return node_info_shares(host, addr) ? host : nullptr;
}

// Returns true if `addr` is an address of the node that it has claimed, but not proved. A tenant's machine proves one
// address, by joining from it. The other one is a mere claim unless the tenant's grant covers it. A claimed address
// serves that tenant, but other tenants' hosts do not hear of it, and it yields to any other use.
static inline bool node_info_only_claims(const struct node_info *node, const struct ip_addr *addr)
{
	return node_info_shares(node, addr) && node->unproven_family == (ip_addr_is_v4(addr) ? 4 : 6);
}

// Removes the unproven address of a node that has two addresses.
static inline void node_info_drop_claim(struct node_info *node)
{
	if (node->unproven_family == 0 || ip_addr_is_unspecified(&node->addr6))
		return;
	if (node->unproven_family == 4)
		node->addr = node->addr6;
	node->addr6 = (struct ip_addr){ { 0 } };
	node->unproven_family = 0;
}

// Returns true if the store has an IPv6 VIP. The first and last VIP suffice, since IPv4 addresses sort as one range.
// `init` and `join` record an IPv6 address even at an IPv4-only site, where its prefix may change without notice.
// Nothing depends on that address until there is an IPv6 VIP.
static inline bool store_has_ip6_vip(const struct store *s)
{
	return s->vips.n > 0 && !(ip_addr_is_v4(&store_vip(s, 0)->vip) && ip_addr_is_v4(&store_vip(s, s->vips.n - 1)->vip));
}
