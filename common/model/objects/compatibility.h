// Whether a cluster behaves as an earlier release did, where the next one changed something that scripts rely on
// (docs/adr/025-compatibility-with-0.2.0.md).
//
// The setting `compatibility.release` decides. Its default follows the cluster's history:
//
//   schema below SCHEMA_OWNERS   0.2.0. Its managers may still be replicas, so nothing is stored
//   below SCHEMA_STAYS           0.3.0, for the same reason
//   from SCHEMA_STAYS on         0.2.0 with cluster_info.is_compatible. The founders set it, or the command that skips
//                                the schemas of 0.3.0
//   from SCHEMA_SEAMS on         also 0.3.0 with cluster_info.keeps_0_3_0, which is set in the same way
//   at SCHEMA_STAYS              otherwise 0.4.0
//   from SCHEMA_NAMES on         also 0.4.0 with cluster_info.keeps_0_4_0. The founders set it, or the command that
//                                skips SCHEMA_SEAMS
//
// These files ask for 0.2.0:
//
//   hostagent/core/walls/walls_build.c         `vm.allow` and `vm.deny` do not apply at the DIP
//   manager/core/state/run_rules.c             a stop that an agent reports frees the address
//   manager/core/state/events.c                a full log of events loses its oldest one
//   manager/core/state/cluster_state_sizes.c   tenants have no default quota of bytes
//   manager/io/peers/shares.c                  tenants, viewers and placers have no connection limits of their own
//   manager/io/peers/audit_service.c           all lines go into one series of files
//   manager/io/peers/recovery.c                nodes join a cluster that was made anew without waiting for an operator
//
// These ask for 0.3.0. Below SCHEMA_SEAMS no replica may depend on the answer, since older ones do not know it:
//
//   manager/clients/api/facts/host_nodes.c           a drained host counts as ready
//   manager/clients/api/vips/changes/transactions.c  a null in a transaction counts as an absent field
//   manager/clients/documents/named_vips.c           a document without `pool` takes its VIP out of the pool
//   manager/clients/cli/shell/dispatch.c             an empty value lifts a placer's restriction
//   manager/io/joining/application.c                 `join` starts no console
//   manager/core/state/run_rules.c                   a domain that is undefined keeps its address
//   manager/core/distribution/visibility.c           tenants learn the answer, so the Kubernetes controller ignores
//                                                    kube-vip
//
// This one asks for 0.4.0, whose behaviour the earlier releases share:
//
//   manager/core/health/outliers.c             the leader ejects no outliers
#pragma once

#include "common/model/objects/store.h"
#include "common/model/schema.h"

// Returns true if the setting, or by default the cluster's flag, selects the behaviour of 0.2.0. Muxes and agents use
// this. They do not keep the schema, so manager_link.c sets `is_compatible` where the schema implies it.
static inline bool compatibility_resolve(const struct cluster_info *cluster, uint8_t setting)
{
	return setting == COMPATIBILITY_DEFAULT ? cluster->is_compatible : setting == COMPATIBILITY_0_2_0;
}

// Returns true if this schema always implies the behaviour of 0.2.0.
static inline bool compatibility_is_implied(uint32_t schema)
{
	return schema < SCHEMA_OWNERS;
}

// Returns the release whose behaviour a schema implies, or COMPATIBILITY_DEFAULT if the cluster's state decides.
static inline enum compatibility_setting compatibility_of_schema(uint32_t schema)
{
	if (compatibility_is_implied(schema))
		return COMPATIBILITY_0_2_0;
	return schema < SCHEMA_STAYS ? COMPATIBILITY_0_3_0 : COMPATIBILITY_DEFAULT;
}

// Returns true if the cluster would have the defaults from before 0.5.0 with this setting. A cluster that 0.5.0 has
// finalized has worked with the new defaults since. Only the value 0.4.0 brings the old ones back, even if that cluster
// keeps an earlier release otherwise.
static inline bool compatibility_is_before_0_5_0(const struct store *s, uint8_t setting)
{
	if (!s->has_cluster || s->schema == SCHEMA_SEAMS)
		return false;
	if (setting == COMPATIBILITY_CURRENT && s->schema >= SCHEMA_STAYS)
		return false;
	if (setting == COMPATIBILITY_0_4_0 || (setting != COMPATIBILITY_DEFAULT && s->cluster.began_with_0_6_0))
		return true;
	return s->schema < SCHEMA_SEAMS || s->cluster.keeps_0_4_0;
}

// Returns the release whose behaviour the cluster would have with this setting, for managers and their clients. An
// older leader may have stored a value without knowing it, and that value then has no effect.
static inline enum compatibility_setting compatibility_release(const struct store *s, uint8_t setting)
{
	if (s->schema < SCHEMA_STAYS)
		return s->has_cluster ? compatibility_of_schema(s->schema) : COMPATIBILITY_CURRENT;
	if (compatibility_resolve(&s->cluster, setting))
		return COMPATIBILITY_0_2_0;
	const bool is_third = setting == COMPATIBILITY_DEFAULT ? s->cluster.keeps_0_3_0 : setting == COMPATIBILITY_0_3_0;
	if (is_third && s->schema >= SCHEMA_SEAMS)
		return COMPATIBILITY_0_3_0;
	return compatibility_is_before_0_5_0(s, setting) ? COMPATIBILITY_0_4_0 : COMPATIBILITY_CURRENT;
}

// Returns true if the cluster behaves as 0.2.0 did.
static inline bool compatibility_is_on(const struct store *s)
{
	return compatibility_release(s, s->settings.compatibility) == COMPATIBILITY_0_2_0;
}

static inline bool compatibility_keeps_0_3_0(const struct store *s)
{
	return compatibility_release(s, s->settings.compatibility) == COMPATIBILITY_0_3_0;
}

static inline bool compatibility_ejects_outliers(const struct store *s)
{
	return !compatibility_is_before_0_5_0(s, s->settings.compatibility);
}
