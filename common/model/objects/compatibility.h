// Whether a cluster behaves as 0.2.0 did, where 0.3.0 became stricter (docs/adr/025-compatibility-with-0.2.0.md).
//
// The setting `compatibility.release` decides. Its default follows the cluster's history:
//
//   schema below SCHEMA_OWNERS   on. Managers of 0.2.0 may still be replicas, so nothing is stored
//   up to SCHEMA_STAYS           off. Managers of 0.3.0 may be replicas, and they must apply the log alike
//   from SCHEMA_STAYS on         cluster_info.is_compatible. The founders set it, or the command that skips the
//                                schemas of 0.3.0
//
// These files ask:
//
//   hostagent/core/walls/walls_build.c         `vm.allow` and `vm.deny` do not apply at the DIP
//   manager/core/state/run_rules.c             a stop that an agent reports frees the address
//   manager/core/state/events.c                a full log of events loses its oldest one
//   manager/core/state/cluster_state_sizes.c   tenants have no default quota of bytes
//   manager/io/peers/shares.c                  tenants, viewers and placers have no connection limits of their own
//   manager/io/peers/audit_service.c           all lines go into one series of files
//   manager/io/peers/recovery.c                nodes join a cluster that was made anew without waiting for an operator
#pragma once

#include "common/model/objects/store.h"
#include "common/model/schema.h"

// For muxes and agents. They do not keep the schema, so manager_link.c sets `is_compatible` where that implies it.
static inline bool compatibility_resolve(const struct cluster_info *cluster, uint8_t setting)
{
	return setting == COMPATIBILITY_DEFAULT ? cluster->is_compatible : setting == COMPATIBILITY_0_2_0;
}

static inline bool compatibility_is_implied(uint32_t schema)
{
	return schema < SCHEMA_OWNERS;
}

// For managers and their clients. An older leader may have kept the setting without knowing it; it has no effect then.
static inline bool compatibility_would_be_on(const struct store *s, uint8_t setting)
{
	if (s->schema >= SCHEMA_STAYS)
		return compatibility_resolve(&s->cluster, setting);
	return s->has_cluster && compatibility_is_implied(s->schema);
}

static inline bool compatibility_is_on(const struct store *s)
{
	return compatibility_would_be_on(s, s->settings.compatibility);
}
