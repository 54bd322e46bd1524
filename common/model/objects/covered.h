// Which objects the prefixes of the settings stand for, so that agents need not hear of each one.
#pragma once

#include "common/model/objects/object.h"

static inline bool ip_prefixes_contain(const struct ip_prefix *list, uint32_t n, const struct ip_addr *addr)
{
	for (uint32_t i = 0; i < n; i++)
		if (ip_prefix_contains(&list[i], addr))
			return true;
	return false;
}

static inline bool settings_have_host_address(const struct cluster_settings *s, const struct ip_addr *addr)
{
	return ip_prefixes_contain(s->host_prefixes, s->n_host_prefixes, addr);
}

// Do `hosts.prefixes` say all that an agent needs of another host, apart from moves? A revoked host is an exception to them.
// So is a shared one, since a prefix does not vouch for an address that a VIP lists as a DIP.
static inline bool settings_cover_host(const struct cluster_settings *s, const struct node_info *host)
{
	return !host->is_revoked && !host->is_shared && settings_have_host_address(s, &host->addr) &&
	       (ip_addr_is_unspecified(&host->addr6) || settings_have_host_address(s, &host->addr6));
}

// Does `snat.never` hold the DIP and its via? Then only agents that encapsulate packets for the DIP need it.
static inline bool settings_cover_via(const struct cluster_settings *s, const struct dip_info *dip)
{
	return ip_prefixes_contain(s->no_snat, s->n_no_snat, &dip->dip) &&
	       ip_prefixes_contain(s->no_snat, s->n_no_snat, &dip->via);
}
