// The tenants whose security groups and DIP policies a host needs: those of its own DIPs, and those of the VIPs with access lists that its DIPs
// serve, because their own VMs are exempt from these lists. A VM that joins a group thus costs each such host one small object.
#pragma once

#include "manager/core/state/cluster_state.h"

struct host_tenants {
	const char *host;
	uint32_t n; // 0 while the cluster has no policy
	uint32_t capacity;
	const char **names; // ascending, borrowed from the state; "" stands for policies without a tenant
	bool needs_vms; // one of its VMs has a whole VIP: it needs the others of that kind, for Fastpath
	// Of IPv4, and of IPv6: it translates what a VM sends to the outside, and snat.never does not cover all DIPs. It needs the addresses of those.
	bool needs_dips[2];
	uint64_t hash; // of all that; 0: it needs nothing
};

// Valid until the state changes. ERR_NO_MEMORY; to be finished in any case.
NODISCARD int host_tenants_init(struct host_tenants *t, const struct cluster_state *s, const char *host);
void host_tenants_fini(struct host_tenants *t);

// NULL is needed by no host.
bool host_tenants_need_address(const struct host_tenants *t, const struct store *store, const struct dip_info *dip);
bool host_tenants_need_group(const struct host_tenants *t, const struct security_group *g);
bool host_tenants_need_policy(const struct host_tenants *t, const struct store *store, const struct dip_policy *p);
