// Which objects the prefixes of the settings stand for, so that agents need not hear of each one.
#pragma once

#include "common/model/objects/object.h"
#include "common/model/objects/store.h"

static inline bool ip_prefixes_contain(const struct ip_prefix *list, uint32_t n, const struct ip_addr *addr)
{
	for (uint32_t i = 0; i < n; i++)
		if (ip_prefix_contains(&list[i], addr))
			return true;
	return false;
}

// Returns true if one prefix of the list contains all of `prefix`.
static inline bool ip_prefixes_cover(const struct ip_prefix *list, uint32_t n, const struct ip_prefix *prefix)
{
	for (uint32_t i = 0; i < n; i++)
		if (list[i].bits <= prefix->bits && ip_prefix_contains(&list[i], &prefix->addr))
			return true;
	return false;
}

static inline bool settings_have_host_address(const struct cluster_settings *s, const struct ip_addr *addr)
{
	return ip_prefixes_contain(s->host_prefixes, s->n_host_prefixes, addr);
}

// Returns true if the address lies in networks.prefixes. Of all DIPs and VIPs, only members and private VIPs do.
static inline bool network_prefixes_contain(const struct cluster_settings *settings, const struct ip_addr *addr)
{
	return ip_prefixes_contain(settings->network_prefixes, settings->n_network_prefixes, addr);
}

// Returns true if the fabric stops sending the DIP's packets to this host once the DIP has left it. On a site that
// announces by ARP and ND, an agent on a shared uplink answers for its members even without `proxy_arp`.
static inline bool settings_route_follows(const struct cluster_settings *s, const struct node_info *host,
                                          const struct ip_addr *dip)
{
	return host->routes_follow || (host->is_shared && s->announces_on_segment && network_prefixes_contain(s, dip));
}

// Returns true if `hosts.prefixes` give other agents all that they need to know about this host, apart from moves. That
// never holds for a revoked host. Nor does it for a shared one, since a prefix does not vouch for an address that a VIP
// lists as a DIP.
static inline bool settings_cover_host(const struct cluster_settings *s, const struct node_info *host)
{
	return !host->is_revoked && !host->is_shared && settings_have_host_address(s, &host->addr) &&
	       (ip_addr_is_unspecified(&host->addr6) || settings_have_host_address(s, &host->addr6));
}

// Returns true if settings_cover_host holds, and the prefixes also close each of the host's other addresses that must
// be closed.
static inline bool store_covers_host(const struct store *store, const struct node_info *host)
{
	const struct cluster_settings *s = &store->settings;
	for (uint32_t i = 0; store_new_wall_is_closed(store, s->other_addresses) && i < host->n_other_addresses; i++) {
		const struct ip_addr *addr = &host->other_addresses[i].addr;
		if (!settings_have_host_address(s, addr) && !ip_prefixes_contain(s->closed, s->n_closed, addr))
			return false;
	}
	return settings_cover_host(s, host);
}

// Returns true if only the agents that encapsulate packets for the DIP need its via. For that, `snat.never` must hold
// the via. If it does not hold the DIP too, hosts that translate get the bare address. An address within
// `hosts.prefixes` still goes to all agents, since the prefixes vouch for each address that an agent does not know.
static inline bool settings_cover_via(const struct cluster_settings *s, const struct dip_info *dip)
{
	if (!ip_prefixes_contain(s->no_snat, s->n_no_snat, &dip->via))
		return false;
	if (ip_prefixes_contain(s->no_snat, s->n_no_snat, &dip->dip))
		return true;
	return !settings_have_host_address(s, &dip->dip) && !settings_have_host_address(s, &dip->via);
}

// Returns node `i`, counting first the muxes and then the hosts, or NULL after the last.
static inline const struct node_info *store_node(const struct store *s, uint32_t i)
{
	if (i < s->muxes.n)
		return store_mux(s, i);
	return i - s->muxes.n < s->hosts.n ? store_host(s, i - s->muxes.n) : nullptr;
}

// Returns true if the servers of a segment can tell each other's frames from those of other machines
// (common/bpf/loader/border.h). They cannot with hosts.prefixes, because agents do not learn the hosts in them.
static inline bool store_has_segment_border(const struct store *s)
{
	const struct node_info *node;
	if (!s->settings.announces_on_segment || s->settings.n_network_prefixes == 0 || s->settings.n_host_prefixes > 0)
		return false;
	for (uint32_t i = 0; (node = store_node(s, i)) != nullptr; i++)
		if (node->segment_mac == 0 && !node->is_revoked && !node->awaits_agent)
			return false;
	return true;
}
