// How much of the cluster a tenant may configure, whoever applies the change. A tenant without such an object has no quota.
#pragma once

#include "common/base/text.h"
#include "common/model/fields.h"
#include "common/model/traffic.h"
#include "common/model/unknown.h"

#define LIMIT_QUOTAS 20000
// What tenants' certificates may create for a tenant whose quota does not say.
#define QUOTA_NETWORKS_DEFAULT 16
#define QUOTA_ADDRESSES_DEFAULT 4096

enum quota_kind {
	QUOTA_VIPS,
	QUOTA_ENDPOINTS,
	QUOTA_PORTS, // for SNAT: the most that the documents of its VIPs allow their DIPs to lease
	QUOTA_GROUPS,
	QUOTA_KINDS,
};

struct quota {
	char tenant[NAME_BYTES];
	uint32_t most[QUOTA_KINDS]; // 0: no limit
	uint32_t max_mb; // of its documents; 0: the default (manager/core/trust/share.h)
	uint32_t max_networks; // 0: the default, as for the next one
	uint32_t max_addresses; // in the IPv4 subnets of its networks
	bool logs_connections; // agents log the connections of all its VMs and VIPs
	uint32_t n_exempt;
	struct open_port exempt[LIMIT_EXEMPTIONS]; // its VMs may begin these connections in spite of walls.blocked
	struct unknown_fields unknown;
};

// A number for each kind.
struct quota_usage {
	uint64_t n[QUOTA_KINDS];
};

extern const struct record quota_record;

// Returns the hash of a struct quota for its tag. Hashing another field needs a new schema.
uint64_t quota_hash(const void *object);
// Returns the kind's word, such as "vips".
const char *quota_kind_name(enum quota_kind kind);

struct vip_config;
void quota_usage_add_vip(struct quota_usage *usage, const struct vip_config *vip);
