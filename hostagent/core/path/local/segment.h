// What ARP and Neighbor Discovery share: this host's addresses on the uplink's segment.
#pragma once

#include "hostagent/core/direct_vips.h"
#include "hostagent/core/path/packet/addresses.h"

// Returns true if the address is a direct VIP for which this host answers ARP or ND.
bool segment_has_direct_vip(const struct agent *a, struct addr_ref addr);

// Returns true if the agent answers ARP or ND for this address on the uplink. It always does for direct VIPs on the
// segment. With proxy_arp it does for local DIPs, their vias and the host's outside addresses, and with proxies_members
// for local members.
static inline bool segment_answers_for(const struct agent *a, struct addr_ref addr)
{
	if (segment_has_direct_vip(a, addr))
		return true;
	if (a->config != nullptr && agent_config_is_yielded(a->config, addr))
		return false;
	if (a->settings.proxies_members && !addr_ref_is_none(agent_dip_at(a, addr)) &&
	    agent_config_network_of(a->config, addr) != nullptr)
		return true;
	return a->settings.proxy_arp && (!addr_ref_is_none(agent_dip_at(a, addr)) || agent_is_outside(a, addr));
}

// Records a duplicate if another machine on the uplink's segment says that it has an address of this host or of a VM
// here. `ref` is the address's handle.
void segment_note_sender(struct agent *a, const struct ip_addr *addr, struct addr_ref ref, const struct mac *mac);
