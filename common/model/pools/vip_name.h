// What identifies a VIP beside its address: name, pool, owner and labels. A tenant has one VIP of each family under a name.
#pragma once

#include "common/model/vip.h"

// Returns the hash under which indexes and queries find a VIP's name. The tenant "" stands for all tenants.
struct ip_addr vip_name_id(const char *tenant, const char *name);

// Finds a name's alias. A proxy that decodes and normalises paths turns the names "a/../db", "db/." and "db//vm" into
// paths of the VIP "db", so their alias is "db". The alias is "" for a name that escapes (vip_name_escapes). Returns
// false if the name needs no alias.
bool vip_name_find_alias(const char *name, char ret_alias[VIP_NAME_BYTES]);
// Returns the hash under which indexes find an alias, as vip_name_id does for a name.
struct ip_addr vip_name_alias_id(const char *alias);

// Returns true if the name's URL path leads to something other than a name: out of the VIPs, like "a/../../groups", or
// to a VIP's address, like "203.0.113.1/vm".
bool vip_name_escapes(const char *name);

// Returns true unless the name has an alias, or begins with an address, like "203.0.113.1/vm".
bool vip_name_is_safe_in_urls(const char *name);
#define VIP_NAME_URL_RULE \
	"the parts between slashes should not be empty, \".\" or \"..\", and the first should not be an address"

// Returns ERR_INVALID if the VIP gets a new name that escapes. `old` may be NULL. Only an operator may give such a
// name, because it blocks a path of the HTTP API for everybody who sees the VIP. Only the leader checks this, since
// older states have such names.
NODISCARD int vip_name_check_new(const struct vip_config *old, const struct vip_config *vip, struct error *err);

// Orders VIPs by tenant, name and family.
int vip_name_compare(const struct vip_config *a, const struct vip_config *b);

// Sets the VIP's address to 0.0.0.0 or ::, so that it waits for one from its pool or network (vip_is_unplaced).
void vip_unplace(struct vip_config *vip, bool is_v4);

// Writes the VIP's address into `buf`, or its name if it is unplaced. Returns `buf`.
const char *vip_title(const struct vip_config *vip, char buf[VIP_NAME_BYTES]);

// Returns true if the VIP has a name, a pool, an owner or labels.
bool vip_has_naming(const struct vip_config *vip);

// Returns ERR_CONFLICT if replacing `old` with `vip` would change its owner, or take its name away.
NODISCARD int vip_check_successor(const struct vip_config *old, const struct vip_config *vip, struct error *err);
