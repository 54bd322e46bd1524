// Keeps the state of muxes and agents safe after the managers have lost theirs (manager/core/health/foreign_nodes.h).
//
// The operator decides by `cluster restore` or `cluster reset-nodes`. The event of either reports the decision to later
// leaders.
// A restore admits only the nodes of the clusters that it has replaced, so the wrong backup costs no node its state. A manager that has
// started since does not know those clusters, and admits all nodes.
// Managers whose data directories were put back need no decision: their own nodes return, with those that joined the same interim cluster.
#pragma once

#include "manager/io/service.h"

// Checks that a node may subscribe if it holds another cluster's state.
// Returns ERR_CONFLICT if the node must keep the state that it holds.
NODISCARD int recovery_check_subscription(struct server *s, const struct subscribe *sub, struct error *err);

// Returns true if this manager leads a site of `init` and `join` with one voter, or a pair. Elsewhere, older data
// counts as a deliberate restore.
bool recovery_guards_nodes(const struct server *s);

// Returns ERR_CONFLICT if a subscribing node must keep changes that the managers have lost by a rollback. Call it once
// the leadership is proven.
NODISCARD int recovery_check_position(struct server *s, const struct subscribe *sub, struct error *err);
// Returns true if nodes hold changes that the managers have lost, whether they are refused or have joined lately.
bool recovery_has_newer_nodes(const struct server *s);
// Admits the nodes that hold changes that the managers have lost, because an operator gives up those changes.
void recovery_admit_newer_nodes(struct server *s);
// Returns true once after an operator has given up the nodes' newer changes by putting data_dir back.
bool recovery_take_restore(struct server *s);

// Returns ERR_CONFLICT if the change applies a VIP while a restore is needed.
NODISCARD int recovery_check_change(const struct server *s, const struct change *c, struct error *err);

// Records the number of subscribed nodes. Call it after each change of the roster.
void recovery_set_subscribed(struct server *s, uint32_t n_nodes);

extern const struct service recovery_hooks;
