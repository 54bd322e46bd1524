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

// Checks the addresses of an attachment. These checks do not depend on its host and interface.
NODISCARD int member_rules_check_address(const struct network_facts *f, const struct dip_info *dip, struct error *err);

// Checks that the DIP may be attached at its interface of its host. The host must exist in the store.
NODISCARD int member_rules_check_place(const struct network_facts *f, const struct dip_info *dip, struct error *err);

// Gives a member's policy the tenant of its network. A deletion becomes a policy that has only the tenant.
// Returns ERR_CONFLICT if the policy names another tenant, and ERR_NO_MEMORY if out of memory.
NODISCARD int member_rules_complete_policy(const struct network_facts *f, struct change *c, struct error *err);

// Checks the VIP's own address and the DIPs that it lists against its network, or against networks.prefixes if it has
// none. The VIP must already be valid.
NODISCARD int member_rules_check_vip(const struct network_facts *f, const struct vip_config *vip, struct error *err);

// Gives an unplaced private VIP the lowest free address that no endpoint, `vm` or route names.
NODISCARD int member_rules_place_vip(const struct network_facts *f, struct vip_config *vip, struct error *err);

// Returns a VIP that lists the address in an endpoint or in `vm`, or NULL if there is none. The `snat` list does not
// count, because the address may be there only as a part of a whole subnet.
const struct vip_config *member_rules_find_holder(const struct network_facts *f, const struct ip_addr *addr);

// ---- requests that name a network (change_names_network) ----

// Returns the next member that has the request's VM name and, if both are known, its MAC address. Returns NULL after
// the last one. Zero *after before the first call.
const struct dip_info *member_rules_next_of_vm(const struct network_facts *f, const struct network *network,
                                               const struct dip_info *request, struct ip_addr *after);

// Returns the member of this family that the request refers to, or NULL if there is none yet.
const struct dip_info *member_rules_find(const struct network_facts *f, const struct network *network,
                                         const struct dip_info *request, bool is_v4);

// Chooses the DIP of a new member: the VM's former address if a document still names it, and otherwise the lowest free
// address without leftovers (leftovers.h), in the first subnet of this family that has one.
// Returns ERR_NOT_FOUND if the network has no subnet of this family, and ERR_LIMIT if no address is free.
NODISCARD int member_rules_allocate(const struct network_facts *f, const struct network *network,
                                    const struct dip_info *request, bool is_v4, struct ip_addr *ret_dip,
                                    struct error *err);

// Returns a copy of the request without its MAC address, so that it matches any NIC of its VM.
struct dip_info member_rules_any_nic(const struct dip_info *request);

// Returns ERR_CONFLICT if the request starts a new member under a name that a VM of another origin has in the network.
NODISCARD int member_rules_check_name(const struct network_facts *f, const struct network *network,
                                      const struct dip_info *request, struct error *err);

// Returns true if a VM that is rebuilt with new MACs keeps its addresses.
bool member_rules_follow_rebuilds(const struct store *store);

// Returns true if both addresses belong to one VM (common/model/networks/vm_identity.h).
bool member_rules_is_same_vm(const struct network_facts *f, const struct dip_info *a, const struct dip_info *b);

// Writes into `warning` why a member that has just been given its address has neither its VM's earlier address nor the
// lowest free one. It leaves `warning` unchanged if there is nothing to explain.
void member_rules_explain(const struct network_facts *f, const struct network *network, const struct dip_info *member,
                          char warning[MEMBER_WARNING_BYTES]);
