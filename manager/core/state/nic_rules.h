// The policy of a VM's NIC: its tenant, security groups, default firewall and egress limits.
//
// Each address stores a policy of its own. From SCHEMA_CLOSED_VMS on, a change of one is carried over to the other
// addresses of its NIC, and a tenant's VM without groups is closed unless somebody has opened it. The raise to that
// schema rewrites no policy, so every VM stays as it is until its policy is next set.
//
// Pure. Cost: a search for a NIC's addresses walks those of its host.
#pragma once

#include "manager/core/state/cluster_state.h"

static inline bool nic_rules_apply(const struct store *store)
{
	return store->schema >= SCHEMA_CLOSED_VMS;
}

// Returns the length of the NIC's name in an interface's name. For example, "vm1.100" is a VLAN on the NIC "vm1".
size_t nic_name_length(const char *interface);

// Iterates over the other addresses of the DIP's NIC, starting with *cursor = 0. Returns nullptr after the last one.
// The store need not have `dip`. Shared addresses and the addresses of servers belong to no NIC, and each VLAN counts
// as a NIC of its own.
const struct dip_info *nic_rules_next_address(const struct cluster_state *s, const struct dip_info *dip,
                                              uint32_t *cursor);

// Sets the `firewall` that is stored for this policy. If the policy names none, a VM that is open stays so while it
// keeps its tenant, and any other is closed.
void nic_rules_settle_firewall(const struct store *store, struct dip_policy *policy);

// Names the firewall of a stored policy that is open, so that a copy for another address is open, too.
void nic_rules_name_firewall(const struct store *store, struct dip_policy *policy);

// Returns the parts in which two policies differ, as bits of enum policy_part.
uint8_t nic_rules_compare(const struct dip_policy *before, const struct dip_policy *after);

// Makes the change that gives `dip` these parts of `model`, and leaves it the rest of its policy. The change is a
// deletion if nothing is left. Returns ERR_NO_MEMORY if out of memory.
NODISCARD int nic_rules_copy_parts(const struct store *store, const struct dip_policy *model, uint8_t parts,
                                   const struct ip_addr *dip, struct change *ret_change);

// Returns true if the address belongs to a tenant's VM that admits everybody.
bool nic_rules_is_open(const struct store *store, const struct ip_addr *addr);

// Returns the number of open VMs, less their number without this address. A tenant's VM is open if one of its addresses
// is, or if an address of its NIC lacks the tenant.
int nic_rules_count_open(const struct cluster_state *s, const struct ip_addr *addr);

// Returns true if these changes would close a VM, which every mux and agent must support.
bool nic_rules_may_close(const struct store *store, const struct change_list *changes);
