// Fetches the part of the leader's state that documents concern, in three steps. Each adds to the store of the one before.
// Errors as client_query.
#pragma once

#include "manager/clients/documents/config_diff.h"
#include "manager/clients/rpc/client.h"

#define CONFIG_FETCH_CHANGES_MAX \
	100 // each change of a plan costs a few queries, so a larger plan takes the whole state

// Replaces *state with the objects that config_diff_make needs for these documents. This is the first step.
NODISCARD int config_fetch_documents(struct client *c, const struct config_set *set, const struct config_scope *scope,
                                     struct store *state, struct error *err);

// Adds the VIP's network to `state`, if the VIP has one and `state` lacks it.
NODISCARD int config_fetch_network_of(struct client *c, const struct vip_config *vip, struct store *state,
                                      struct error *err);

// Adds to `state` the objects that plan_warnings needs for these changes.
NODISCARD int config_fetch_effects(struct client *c, const struct change_list *changes, struct store *state,
                                   struct error *err);

// Adds to `state` the objects that plan_apply needs to refuse these changes as the managers would, and the members of
// the changed groups.
NODISCARD int config_fetch_conflicts(struct client *c, const struct change_list *changes, struct store *state,
                                     struct error *err);

// Returns true if a plan needs the whole state instead of the objects from config_fetch_effects and the step after it.
// That is so for many changes, for a VIP with a prefix, for a change of the IPv6 hash, and when the changes would
// exceed a limit of the cluster.
bool config_fetch_needs_all(struct client *c, const struct change_list *changes, const struct store *state);

// Adds to `state` the pools, and the VIPs and resting addresses that have the names or addresses of the changes.
NODISCARD int config_fetch_pools(struct client *c, const struct change_list *changes, struct store *state,
                                 struct error *err);

// Adds the members of the changed groups to `state`. This takes the place of config_fetch_conflicts when the leader
// decides the dry run.
NODISCARD int config_fetch_members(struct client *c, const struct change_list *changes, struct store *state,
                                   struct error *err);
