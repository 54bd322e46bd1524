// What a command may do with the addresses of networks (docs/internals/network-state.md).
//
//   member   a DIP in a block. It has its network's tenant, and runs on a host whose routes follow it. All DIPs of an
//            interface are in one network, or in none. No other DIP lies in networks.prefixes
//   VIP      one with a network lists only addresses of that network, and others list none. A private VIP lies in a
//            block, and no other VIP in networks.prefixes
//
// Sentences name DIPs, which the state machine then rewrites as private addresses.
// Cost: the DIPs of the host, or those that the VIP lists. Finding a free address costs O(log^2 n).
#pragma once

#include "manager/core/networks/network_facts.h"

// The checks of an attachment that do not depend on its place.
NODISCARD int member_rules_check_address(const struct network_facts *f, const struct dip_info *dip, struct error *err);

// May the DIP be at this interface of this host, which is known?
NODISCARD int member_rules_check_place(const struct network_facts *f, const struct dip_info *dip, struct error *err);

// Gives a member's policy its tenant. A deletion becomes a policy that has nothing else. ERR_CONFLICT, ERR_NO_MEMORY.
NODISCARD int member_rules_complete_policy(const struct network_facts *f, struct change *c, struct error *err);

// The VIP is valid.
NODISCARD int member_rules_check_vip(const struct network_facts *f, const struct vip_config *vip, struct error *err);

// Gives an unplaced private VIP the lowest free address that no endpoint, `vm` or route names.
NODISCARD int member_rules_place_vip(const struct network_facts *f, struct vip_config *vip, struct error *err);

// Another VIP that lists the address other than under `snat`, where it may be a part of a whole subnet. NULL: none.
const struct vip_config *member_rules_find_holder(const struct network_facts *f, const struct ip_addr *addr);

// ---- requests that name a network (change_names_network) ----

// The next member that has the VM's name and, as far as both are known, its MAC. *after begins as all 0.
const struct dip_info *member_rules_next_of_vm(const struct network_facts *f, const struct network *network,
                                               const struct dip_info *request, struct ip_addr *after);

// The member of this family that the request means; NULL: there is none yet.
const struct dip_info *member_rules_find(const struct network_facts *f, const struct network *network,
                                         const struct dip_info *request, bool is_v4);

// The VM's former address if a document still names it. Otherwise the lowest free one without leftovers (leftovers.h),
// in the first subnet of this family that has one.
// ERR_NOT_FOUND: the network has no subnet of this family. ERR_LIMIT.
NODISCARD int member_rules_allocate(const struct network_facts *f, const struct network *network,
                                    const struct dip_info *request, bool is_v4, struct ip_addr *ret_dip,
                                    struct error *err);

// The same request for any NIC of its VM.
struct dip_info member_rules_any_nic(const struct dip_info *request);

// Do both addresses belong to one VM (common/model/networks/vm_identity.h)? Before SCHEMA_NAMES, the names decide.
bool member_rules_is_same_vm(const struct network_facts *f, const struct dip_info *a, const struct dip_info *b);

// Says why a member that has just been given its address has neither its VM's earlier one nor the lowest free one.
// Otherwise it leaves `warning` alone.
void member_rules_explain(const struct network_facts *f, const struct network *network, const struct dip_info *member,
                          char warning[MEMBER_WARNING_BYTES]);
