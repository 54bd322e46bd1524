// Fetches the part of the leader's state that documents concern, in three steps. Each adds to the store of the one before.
// Errors as client_query. A leader of 0.2.0 sends everything in the first step, and the others ask nothing.
#pragma once

#include "manager/clients/documents/config_diff.h"
#include "manager/clients/rpc/client.h"

#define CONFIG_FETCH_CHANGES_MAX \
	100 // each change of a plan costs a few queries, so a larger plan takes the whole state

// Replaces *state by what config_diff_make needs.
NODISCARD int config_fetch_documents(struct client *c, const struct config_set *set, const struct config_scope *scope,
                                     struct store *state, struct error *err);

// Adds the networks that a query finds. A cluster whose schema knows none is not asked.
NODISCARD int config_fetch_networks(struct client *c, struct query query, struct store *state, struct error *err);

// Adds the network of one VIP, if it has one and the store lacks it.
NODISCARD int config_fetch_network_of(struct client *c, const struct vip_config *vip, struct store *state,
                                      struct error *err);

// What plan_warnings needs for these changes.
NODISCARD int config_fetch_effects(struct client *c, const struct change_list *changes, struct store *state,
                                   struct error *err);

// What plan_apply needs to refuse them as the managers would, and the members of their groups.
NODISCARD int config_fetch_conflicts(struct client *c, const struct change_list *changes, struct store *state,
                                     struct error *err);

// Does a plan need the whole state instead of the last two steps? It does for many changes, for a VIP's prefix, for another hash of IPv6, and
// when the changes would pass a limit of the cluster.
bool config_fetch_needs_all(struct client *c, const struct change_list *changes, const struct store *state);

// Adds the pools, and the VIPs and rests that have the names or addresses of the changes.
NODISCARD int config_fetch_pools(struct client *c, const struct change_list *changes, struct store *state,
                                 struct error *err);

// Adds the members of changed groups. It replaces config_fetch_conflicts when the leader decides the dry run.
NODISCARD int config_fetch_members(struct client *c, const struct change_list *changes, struct store *state,
                                   struct error *err);
