// Which changes the author of a command may make. Every replica decides this when it applies the command, so a change of a grant and a
// command that depends on it cannot overtake each other.
//
//   operator  everything
//   mux       its own object; where ownership is enforced, at the address that the cluster knows
//   agent     likewise, and the DIPs of its host; where ownership is enforced, new ones only within the prefixes of its grant, and
//             with the tenants of its grant
//   placer    DIPs and their policies on any host; with a grant, only the prefixes and tenants that it lists
//   tenant    by the verbs of its grant: VIPs, drains, security groups and their members. It undoes no operator's measure
//
// manager/io/peers/permissions.h decides earlier which kinds of messages a role may send at all.
#pragma once

#include "common/model/objects/store.h"

// Checks that `who` may make this change. Returns ERR_DENIED otherwise, with a message that says nothing about other
// tenants.
NODISCARD int rights_check_change(const struct store *s, const struct identity *who, const struct change *c,
                                  struct error *err);

// Returns true if the DIP belongs to the holder of this grant. A DIP belongs to the tenant that its policy names.
// Without one, it belongs to the grants whose prefixes contain it, unless it is a host's own address or lies in
// networks.prefixes.
bool rights_has_dip(const struct store *s, const struct grant *g, const struct ip_addr *dip);

// Checks that this agent's host may take a DIP that another host has, or had last. Returns ERR_DENIED otherwise.
NODISCARD int rights_check_takeover(const struct store *s, const struct identity *agent, const struct dip_info *dip,
                                    struct error *err);

// Returns true if the identity acts only for some tenants or addresses: it is a tenant, or a placer with a grant.
bool rights_is_confined(const struct store *s, const struct identity *who);

// Returns true if `who` may know the tenant's networks and, if it is a host or a placer, attach members there.
// The tenant "" stands for all.
bool rights_has_network(const struct store *s, const struct identity *who, const char *tenant);
// Returns the result of rights_has_network for a role and its grant, which may be NULL.
bool rights_grant_has_network(enum identity_role role, const struct grant *g, const char *tenant);

// Sets *err to deny access to a network, and returns ERR_DENIED. The message is the same whether or not the network
// exists.
int rights_deny_network(const struct identity *who, struct error *err);

// Checks the further right that `who` needs for a change whose key lies in a block of this network.
// Returns ERR_DENIED if the right is missing.
NODISCARD int rights_check_member(const struct store *s, const struct identity *who, const struct change *c,
                                  const struct network *network, struct error *err);
