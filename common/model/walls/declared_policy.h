// The values of dip_info.declared, which records the policy that a VM's last start named. They are stored.
#pragma once

#include <string.h>

#include "common/base/hash.h"
#include "common/model/walls/dip_policy.h"

#define DECLARED_NOTHING 1

static inline uint64_t declared_policy_hash(const struct dip_policy *p)
{
	uint64_t hash = hash_bytes(p->tenant, strlen(p->tenant), 0);
	for (uint32_t i = 0; i < p->n_groups; i++)
		hash = hash_bytes(&p->groups[i], sizeof *p->groups, hash);
	if (p->firewall != FIREWALL_UNNAMED)
		hash = hash_bytes(&p->firewall, sizeof p->firewall, hash);
	return hash_mix64(hash_mix64(hash ^ p->egress_pps) ^ p->egress_bps) | (DECLARED_NOTHING + 1);
}
