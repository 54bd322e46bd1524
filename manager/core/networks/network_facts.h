// The parts of the state that the rules of networks read. state_index.h describes the indexes.
#pragma once

#include "common/model/objects/covered.h"
#include "manager/core/networks/block_index.h"

struct network_facts {
	const struct store *store;
	const struct block_index *blocks;
	const struct addr_index *networks;
	const struct addr_index *block_rests;
	const struct addr_index *network_vips;
	const struct addr_index *holders;
	const struct addr_index *attached;
	const struct addr_index *vms;
};

// Does the address lie in networks.prefixes? Of all DIPs and VIPs, only members and private VIPs do.
static inline bool network_prefixes_contain(const struct cluster_settings *settings, const struct ip_addr *addr)
{
	return ip_prefixes_contain(settings->network_prefixes, settings->n_network_prefixes, addr);
}
