// The rules for VIPs of one VM and for outside addresses of hosts (rules.h has the others), and the slots of DIPs in the latter.
#pragma once

#include "manager/core/state/cluster_state.h"

// Checks that no other VIP, no DIP and no node lies inside the prefix that this VIP gives its VM.
// Returns ERR_CONFLICT otherwise.
NODISCARD int address_rules_check_prefix(const struct cluster_state *s, const struct vip_config *vip,
                                         struct error *err);

// Checks that the VIP's VM has no other translated VIP, because a DIP sends from one address. Returns ERR_CONFLICT
// otherwise. Call it for each VIP of a command after all changes are made: two VMs may swap their addresses in one
// transaction.
NODISCARD int address_rules_check_translated(const struct cluster_state *s, const struct ip_addr *vip,
                                             struct error *err);

// Validates the fields of a host's outside addresses, and sets the default size of a DIP's block of ports.
// Returns ERR_INVALID if a field is wrong.
NODISCARD int address_rules_check_outside(struct outside *o, struct error *err);

// Returns a slot of the host's outside address that no other DIP has: the one that this DIP has left there, else the
// lowest free one, else the one that another VM left longest ago. Returns 0 if the host has no outside address of the
// DIP's family, if no slot is left, or if the DIP is a shared address or the host's own.
uint16_t address_rules_free_slot(const struct cluster_state *s, const struct dip_info *dip);

// Returns another VIP that replaces the DIP, by translation or by DHCP, if `vip` would replace it too.
// Returns NULL if there is none.
const struct vip_config *address_rules_find_rival(const struct cluster_state *s, const struct vip_config *vip,
                                                  const struct ip_addr *dip);
