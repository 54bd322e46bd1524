#include "hostagent/core/path/local/segment.h"

#include "common/packet/ethernet.h"

bool segment_has_direct_vip(const struct agent *a, struct addr_ref addr)
{
	if (a->config == nullptr)
		return false;
	const struct agent_whole *w = whole_map_lookup(&a->config->wholes, addr);
	return w != nullptr && direct_vip_is_answered(a->config, w, &a->settings.direct, a->port_is_open);
}

void segment_note_sender(struct agent *a, const struct ip_addr *addr, struct addr_ref ref, const struct mac *mac)
{
	static const struct mac none;
	const struct mac *ours = &a->settings.uplink_mac;
	const bool is_host = ip_addr_is_v4(addr) ? ip_addr_to_v4(addr) == a->settings.address
	                                         : ip6_addr_equal(addr->bytes, a->settings.address6);
	if (!is_host && !segment_has_direct_vip(a, ref)) {
		const uint16_t port =
			a->config == nullptr || addr_ref_is_none(ref) ? AGENT_NO_PORT : agent_config_lookup_dip(a->config, ref);
		if (port == AGENT_NO_PORT)
			return;
		ours = &a->config->ports[port].mac;
	}
	if (!ip_addr_is_unspecified(addr) && !mac_equal(mac, ours) && !mac_equal(mac, &a->settings.uplink_mac) &&
	    !mac_equal(ours, &none))
		duplicates_note(&a->duplicates, addr, ours, mac, a->now);
}
