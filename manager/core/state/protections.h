// Finds the protections that a change removes or weakens. The managers raise events from the sentences, and anantactl warns with them.
//
// The sentences are part of the replicated state: changing them needs a new schema.
// Pure. Cost: linear in the objects, except that a group's old rules are searched for each new rule that admits any source.
#pragma once

#include "common/model/event.h"
#include "common/model/objects/store.h"

#define LOST_PROTECTIONS_MAX 24 // room for all settings; further ones of a VIP are only counted

struct lost_protections {
	uint32_t n;
	uint32_t n_omitted;
	char items[LOST_PROTECTIONS_MAX][EVENT_CAUSE_BYTES]; // each begins with the field
};

// Returns the settings with each "default" replaced by the value that it stands for in this cluster.
struct cluster_settings protections_resolve(const struct store *s, const struct cluster_settings *settings);

// Overwrites *lost with the protections that this change of the settings removes or weakens.
void protections_compare_settings(const struct store *s, const struct cluster_settings *before,
                                  const struct cluster_settings *after, struct lost_protections *lost);
// Overwrites *lost with the access lists and limits that this change of a VIP weakens. NULL means no VIP.
void protections_compare_vips(const struct vip_config *before, const struct vip_config *after,
                              struct lost_protections *lost);
// Returns true if the access list `after` admits a source that `before` does not.
bool protections_access_opens(const struct access_rule *before, uint32_t n_before, const struct access_rule *after,
                              uint32_t n_after);
// Overwrites *lost with the services that this change of a group opens to every source. NULL means no group.
void protections_compare_groups(const struct security_group *before, const struct security_group *after,
                                struct lost_protections *lost);
// Overwrites *lost with the protections that this change of a DIP's policy weakens. NULL means no policy.
void protections_compare_policies(const struct dip_policy *before, const struct dip_policy *after,
                                  struct lost_protections *lost);
// Overwrites *lost with the restrictions that this change of a placer's grant lifts. NULL means no grant.
void protections_compare_grants(const struct grant *before, const struct grant *after, struct lost_protections *lost);
