// What a command may do to security groups and to the policies of DIPs.
//
//   group   is not deleted while it has members. Its rules may name a group that does not exist: that one has no members
//   policy  is of an attached DIP, and names groups of its tenant that exist
//   both    leave no DIP with more than LIMIT_RULES_PER_DIP rules
#pragma once

#include "manager/core/state/cluster_state.h"

// Checks a put or a deletion of a security group or of a DIP's policy.
NODISCARD int group_rules_check(const struct cluster_state *s, struct change *c, struct error *err);
