// What identifies a VIP beside its address: name, pool, owner and labels. A tenant has one VIP of each family under a name.
#pragma once

#include "common/model/vip.h"

// A hash under which indexes and queries find the name. The tenant "" stands for all.
struct ip_addr vip_name_id(const char *tenant, const char *name);

// A proxy that decodes and normalises paths turns the names "a/../db", "db/." and "db//vm" into paths of the VIP "db".
// This gives that alias, or "" for a name that escapes. False: the name needs no alias.
bool vip_name_find_alias(const char *name, char ret_alias[VIP_NAME_BYTES]);
struct ip_addr vip_name_alias_id(const char *alias); // like vip_name_id

// Does the name's path lead to something else than a name: out of the VIPs, like "a/../../groups", or to a VIP's
// address, like "203.0.113.1/vm"?
bool vip_name_escapes(const char *name);

// False if the name has an alias, or begins with an address, like "203.0.113.1/vm".
bool vip_name_is_safe_in_urls(const char *name);
#define VIP_NAME_URL_RULE \
	"the parts between slashes should not be empty, \".\" or \"..\", and the first should not be an address"

// Nobody but an operator may give a VIP a new name that escapes, because it blocks a path of the HTTP API for everybody
// who sees the VIP. Only the leader checks this, since older states have such names. `old` may be NULL. ERR_INVALID.
NODISCARD int vip_name_check_new(const struct vip_config *old, const struct vip_config *vip, struct error *err);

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
