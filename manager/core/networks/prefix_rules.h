// Keeps networks.prefixes for members and private VIPs alone. Isolation rests on that, since agents tell a packet's
// network by its addresses. member_rules.h does this for DIPs and VIPs.
//
// Cost: a change of the setting itself reads all networks, and a new prefix reads everything that has an address.
#pragma once

#include "manager/core/networks/network_facts.h"

// Checks a change of the settings, a mux, a host or a manager. It accepts all other kinds. ERR_CONFLICT.
NODISCARD int prefix_rules_check(const struct store *store, const struct change *c, struct error *err);

// ERR_CONFLICT: a route lies in networks.prefixes. Before SCHEMA_SEAMS, only a default route may contain them.
NODISCARD int prefix_rules_check_routes(const struct cluster_settings *settings, uint32_t schema,
                                        const struct network *network, struct error *err);

// ERR_CONFLICT: these addresses overlap networks.prefixes.
NODISCARD int prefix_rules_check_pool(const struct cluster_settings *settings, const struct pool *pool,
                                      struct error *err);
NODISCARD int prefix_rules_check_addr(const struct cluster_settings *settings, const struct ip_addr *addr,
                                      const char *field, struct error *err);
NODISCARD int prefix_rules_check_outside(const struct cluster_settings *settings, const struct ip_prefix *prefix,
                                         const char *field, struct error *err);

// Does one of networks.prefixes contain all of this prefix?
bool prefix_rules_cover(const struct cluster_settings *settings, const struct ip_prefix *prefix);

// Does the VIP list a DIP inside the prefix?
bool prefix_rules_is_listed(const struct vip_config *vip, const struct ip_prefix *prefix);
