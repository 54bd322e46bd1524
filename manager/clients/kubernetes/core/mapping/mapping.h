// Maps the Services of one address to a VIP for each family. docs/reference/kubernetes.md has the rules.
//
// The result does not depend on the order of members, slices or pods. Mapping it again as `present` changes nothing.
// Cost: the members' ports times their pods or chosen nodes. Only a subset that needs another node looks at all nodes.
#pragma once

#include "manager/clients/kubernetes/core/mapping/group.h"

// Both documents are validated, and the caller destroys them.
struct kube_mapped {
	// It has the address and pool of the present VIP. Without one, it has the requested address or is unplaced. NULL: there should be no VIP.
	struct vip_config *vip;
	// The same at the other address or pool that the Services now request; else NULL. Delete the present VIP and put this one in one
	// transaction. While the managers refuse that, `vip` holds.
	struct vip_config *moved;
};

// Writes the name of the Service's VIP: CLUSTER/NAMESPACE/SERVICE, or CLUSTER/NAMESPACE/_KEY for a shared address.
// Returns buf.
// An optional key may have many addresses, so it gives only the beginning of their names: CLUSTER/_KEY/.
const char *kube_vip_name(const char *cluster, const struct kube_service *s, char buf[VIP_NAME_BYTES]);

// The next six functions read only the configuration and the pools of the group.

// Returns the pool of this name, or NULL.
const struct pool *kube_pool_lookup(const struct kube_group *g, const char *name);
// Returns the pool that contains the address, or NULL.
const struct pool *kube_pool_of_addr(const struct kube_group *g, const struct ip_addr *addr);
// Returns the index of the named pool in g->pools, or UINT32_MAX if there is none.
uint32_t kube_pool_index(const struct kube_group *g, const char *name);
// Returns the name of the Service's default pool for this family.
const char *kube_pool_default(const struct kube_group *g, const struct kube_service *s, enum kube_family f);
// Returns true if the pool's policy lets the Service use the pool.
bool kube_pool_admits(const struct kube_group *g, const char *pool, const struct kube_service *s);
bool kube_pool_is_automatic_for(const struct kube_group *g, const char *pool, const struct kube_service *s);

// Returns true if the pool seems to have a free address of this family, going by its last known usage. Resting
// addresses count, since a cluster may take its own.
bool kube_pool_has_room(const struct pool *pool, enum kube_family family);

// Maps the group's Services to a VIP for each family, and fills each member's outcome. Returns 0 or ERR_NO_MEMORY. Any
// other failure is a problem in an outcome.
NODISCARD int kube_map(const struct kube_group *group, struct kube_mapped ret_mapped[KUBE_FAMILIES]);
void kube_mapped_fini(struct kube_mapped mapped[KUBE_FAMILIES]);

// Returns the VIP to put while the managers refuse `wanted`: a copy of the present VIP, whose existing ports and egress
// follow the pods. Returns NULL if out of memory.
struct vip_config *kube_vip_fallback(const struct vip_config *present, const struct vip_config *wanted);
