// Keeps networks.prefixes for members and private VIPs alone. Isolation rests on that, since agents tell a packet's
// network by its addresses. member_rules.h does this for DIPs and VIPs.
//
// Cost: a change of the setting itself reads all networks, and a new prefix reads everything that has an address.
#pragma once

#include "manager/core/networks/network_facts.h"

// Checks a change of the settings, a mux, a host or a manager against networks.prefixes, and accepts all other kinds.
// Returns ERR_CONFLICT if the change is refused.
NODISCARD int prefix_rules_check(const struct store *store, const struct change *c, struct error *err);

// Checks the network's routes, and returns ERR_CONFLICT if one lies in networks.prefixes.
NODISCARD int prefix_rules_check_routes(const struct cluster_settings *settings, uint32_t schema,
                                        const struct network *network, struct error *err);

// Returns ERR_CONFLICT if the pool's addresses overlap networks.prefixes.
NODISCARD int prefix_rules_check_pool(const struct cluster_settings *settings, const struct pool *pool,
                                      struct error *err);
// Returns ERR_CONFLICT if the address lies in networks.prefixes. The error message names `field`.
NODISCARD int prefix_rules_check_addr(const struct cluster_settings *settings, const struct ip_addr *addr,
                                      const char *field, struct error *err);
// Returns ERR_CONFLICT if the prefix overlaps networks.prefixes. The error message names `field`.
NODISCARD int prefix_rules_check_outside(const struct cluster_settings *settings, const struct ip_prefix *prefix,
                                         const char *field, struct error *err);

// Returns true if one of networks.prefixes contains all of this prefix.
bool prefix_rules_cover(const struct cluster_settings *settings, const struct ip_prefix *prefix);

// Returns true if the VIP lists a DIP inside the prefix.
bool prefix_rules_is_listed(const struct vip_config *vip, const struct ip_prefix *prefix);
