#include "manager/core/trust/share.h"

#include <string.h>

#include "common/model/pools/vip_name.h"

// The slots of all roles but operators and managers add up to less than the leader's queues hold (manager/io/server/queues.c). The commands of
// tenants, at 1 MiB each, fill at most half of the bytes that may wait for Raft.
const struct share_limits *share_limits_of(enum identity_role role)
{
	static const struct share_limits limits[IDENTITY_ROLES] = {
		[IDENTITY_TENANT] = { 10000, 250, 1000, 10, { 64, 4, 4, 32 }, { 250, 32, 8, 96 } },
		[IDENTITY_VIEWER] = { 1000, 0, 250, 2, { 200, 16, 4, 16 }, { 0, 64, 8, 32 } },
		[IDENTITY_PLACER] = { 1000, 250, 250, 1, { 200, 64, 4, 64 }, { 0, 128, 8, 64 } },
		[IDENTITY_AGENT] = { 2000, 250, 1000, 2, { 200, 32 }, { 0, 384 } },
		[IDENTITY_MUX] = { 2000, 250, 1000, 2, { 200, 16, 0, 4 }, { 0, 64, 0, 32 } },
		[IDENTITY_GATEWAY] = { 1000, 0, 250, 2, { 256, 4, 1 }, { 1024, 8, 2 } },
		[IDENTITY_OPERATOR] = { .request_us = 50, .slots[SLOT_REQUEST] = 512 },
		[IDENTITY_MANAGER] = { .request_us = 50, .slots[SLOT_REQUEST] = 512 },
	};
	return &limits[role];
}

struct identity share_owner(const struct store *s, const struct identity *who)
{
	if (who->role != IDENTITY_TENANT)
		return *who;
	const struct grant *g = store_lookup_grant(s, who);
	struct identity owner = { .role = IDENTITY_TENANT };
	if (g != nullptr && g->n_tenants > 0)
		memcpy(owner.name, g->tenants[0].name, sizeof owner.name);
	return owner;
}

uint32_t share_access_entries(const struct vip_config *vip)
{
	uint32_t n = vip->vm.n_access;
	for (uint32_t i = 0; i < vip->n_endpoints; i++)
		n += vip->endpoints[i].n_access;
	return n;
}

uint32_t share_document_bytes(const struct vip_config *vip, const struct security_group *group)
{
	enum { VIP = 512, ENDPOINT_WITH_PROBE = 704, NAMING = 320, LABEL = 192 };
	uint32_t n = group != nullptr ? security_group_weight(group) : 0;
	if (vip == nullptr)
		return n;
	for (uint32_t i = 0; i < vip->n_endpoints; i++)
		n += ENDPOINT_WITH_PROBE * (1 + vip->endpoints[i].n_own_probes) +
		     SHARE_ENTRY_BYTES * (vip->endpoints[i].n_dips + vip->endpoints[i].n_access);
	// A VIP without these fields must count as it does in old logs. SHARE_VIP_BYTES covers their unused room.
	if (vip_has_naming(vip))
		n += NAMING + LABEL * vip->n_labels;
	if (vip->network[0] != '\0')
		n += sizeof vip->network;
	if (vip->preferred[0] != '\0' || vip->sync_group[0] != '\0')
		n += sizeof vip->preferred + sizeof vip->sync_group;
	return n + VIP + SHARE_ENTRY_BYTES * (vip->n_snat_dips + vip->vm.n_access) + vip->n_unknown;
}

uint32_t share_quota_bytes(const struct vip_config *vip, const struct security_group *group)
{
	return share_document_bytes(vip, group) + (vip != nullptr ? SHARE_VIP_BYTES : 0);
}
