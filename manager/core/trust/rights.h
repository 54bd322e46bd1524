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

// ERR_DENIED. The sentence says nothing about other tenants.
NODISCARD int rights_check_change(const struct store *s, const struct identity *who, const struct change *c,
                                  struct error *err);

// A DIP belongs to the tenant that its policy names. Without one, it belongs to the grants whose prefixes contain it, unless it is a host's own
// address.
bool rights_has_dip(const struct store *s, const struct grant *g, const struct ip_addr *dip);

// May this host take a DIP that another host has, or had last? ERR_DENIED.
NODISCARD int rights_check_takeover(const struct store *s, const struct identity *agent, const struct dip_info *dip,
                                    struct error *err);

// Does it act for some tenants or addresses only?
bool rights_is_confined(const struct store *s, const struct identity *who);

// May the owner of this certificate know the tenant's networks and, if it is a host or a placer, attach members there?
// The tenant "" stands for all.
bool rights_has_network(const struct store *s, const struct identity *who, const char *tenant);
bool rights_grant_has_network(enum identity_role role, const struct grant *g, const char *tenant);

// ERR_DENIED, in the same words whether or not the network exists.
int rights_deny_network(const struct identity *who, struct error *err);

// The further check of a change whose key lies in a block of this network. ERR_DENIED.
NODISCARD int rights_check_member(const struct store *s, const struct identity *who, const struct change *c,
                                  const struct network *network, struct error *err);
