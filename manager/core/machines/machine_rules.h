// The rules for machines that are their own DIPs (common/model/objects/machine.h).
//
// One address may belong to a shared host, to that host's DIP, and to a shared mux of the same name. The DIPs follow the host in the same
// command, and nobody changes them directly. So a host gains no address beyond those that it was allowed to register.
#pragma once

#include "common/model/objects/machine.h"

#define MACHINE_CHANGES_MAX 4 // two addresses go, and two come

// Returns true if the mux or host of this change may have `addr`, which is an address of the node `other`.
bool machine_rules_may_share(const struct store *s, const struct change *c, const struct node_info *other,
                             const struct ip_addr *addr);

// Refuses to attach, detach, stop or move a machine's DIP, to attach a VM to its port, and to give it SNAT or a whole
// VIP. Returns ERR_CONFLICT for such a change.
NODISCARD int machine_rules_check(const struct store *s, const struct change *c, struct error *err);

// Lists the changes of DIPs that follow from a change of a host, deletions first, and returns their number. The host's
// change must not be in the store yet.
uint32_t machine_rules_derive(const struct store *s, const struct change *c,
                              struct change ret_dips[MACHINE_CHANGES_MAX]);

// Checks that this agent may bring a DIP that VIPs list already. Where ownership is enforced, it returns ERR_DENIED if
// only other hosts' prefixes contain the DIP. It reads all grants.
NODISCARD int machine_rules_check_listed(const struct store *s, const struct identity *agent, const struct ip_addr *dip,
                                         struct error *err);
