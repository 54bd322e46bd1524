// Of a snapshot (config.h): the private networks that have members on this host (docs/internals/networks.md).
//
// A member is a DIP in one of a network's blocks. All DIPs behind a port are in one network, or in none. A DIP of
// `networks.prefixes` whose network is unknown gets no port, so it can never pass for a plain DIP.
// Addresses have 4 or 16 bytes here, as a packet has them.
#pragma once

#include "common/model/ip_addr.h"
#include "common/model/settings.h"
#include "common/packet/addr_handles.h"
#include "common/packet/prefix_swap.h"
#include "hostagent/core/config/route_table.h"

// A resolver of the site that a subnet hides. Both addresses are as a packet has them: IPv4 takes the first 4 bytes.
struct resolver_alias {
	uint8_t real[IP6_ADDR_BYTES];
	uint8_t alias[IP6_ADDR_BYTES]; // for the members
	bool is_ip6;
};

struct agent_network {
	struct prefix_swap to_vm; // from blocks to subnets
	struct prefix_swap from_vm;
	struct route_table *routes; // NULL: it has none
	struct ip_addr id; // in the store
	uint32_t n_aliases;
	struct resolver_alias aliases[LIMIT_RESOLVERS];
};

// Returns true if the address is a DIP or a private VIP of this network.
static HOT_PATH bool agent_network_has(const struct agent_network *n, const uint8_t *addr, bool is_ip6)
{
	return prefix_swap_lookup(&n->to_vm, addr, is_ip6) != nullptr;
}

// Returns true if a subnet of the network hides this address of the fabric, so that a member would take it for a
// private one.
static inline bool agent_network_hides(const struct agent_network *n, const uint8_t *addr, bool is_ip6)
{
	return prefix_swap_lookup(&n->from_vm, addr, is_ip6) != nullptr;
}
