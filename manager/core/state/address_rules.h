// The rules for VIPs of one VM and for outside addresses of hosts (rules.h has the others), and the slots of DIPs in the latter.
#pragma once

#include "manager/core/state/cluster_state.h"

// No other VIP, no DIP and no node may be inside the prefix of a VM. ERR_CONFLICT.
NODISCARD int address_rules_check_prefix(const struct cluster_state *s, const struct vip_config *vip,
                                         struct error *err);

// A DIP sends from one address, so it has one translated VIP at most. To be asked of each VIP of a command when all of its changes are
// made: two VMs may swap their addresses in one transaction. ERR_CONFLICT.
NODISCARD int address_rules_check_translated(const struct cluster_state *s, const struct ip_addr *vip,
                                             struct error *err);

// Of the fields themselves; sets the default size of a block. ERR_INVALID.
NODISCARD int address_rules_check_outside(struct outside *o, struct error *err);

// A slot of its host's outside address that no other DIP has: the one that it has left there, else the lowest free one,
// else the one that another VM left longest ago. 0: the host has no address of its family, or no slot is left.
uint16_t address_rules_free_slot(const struct cluster_state *s, const struct dip_info *dip);

// Another VIP that replaces the DIP, by translation or by DHCP, if this one would too. NULL: there is none.
const struct vip_config *address_rules_find_rival(const struct cluster_state *s, const struct vip_config *vip,
                                                  const struct ip_addr *dip);
