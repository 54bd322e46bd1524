// What identifies a VIP beside its address: name, pool, owner and labels. A tenant has one VIP of each family under a name.
#pragma once

#include "common/model/vip.h"

// A hash under which indexes and queries find the name. The tenant "" stands for all.
struct ip_addr vip_name_id(const char *tenant, const char *name);

// By tenant, name and family.
int vip_name_compare(const struct vip_config *a, const struct vip_config *b);

// See vip_is_unplaced.
void vip_unplace(struct vip_config *vip, bool is_v4);

// The address, or the name of an unplaced VIP. Returns buf.
const char *vip_title(const struct vip_config *vip, char buf[VIP_NAME_BYTES]);

// Has it any of the four fields? They need SCHEMA_SITES of the managers, and nothing of muxes and agents.
bool vip_has_naming(const struct vip_config *vip);

// ERR_CONFLICT: replacing `old` would change its owner, or take its name away.
NODISCARD int vip_check_successor(const struct vip_config *old, const struct vip_config *vip, struct error *err);
