// Refused connections and subscriptions, for events and status.
#pragma once

#include "manager/core/health/refused_peers.h"
#include "manager/io/service.h"

// Records and audits a connection that the listener has denied. It is a callback of conn_listener_config.
void refusals_on_connection(const char *peer, const struct error *reason, void *user);
// Raises an event if an admitted node's key is used from an address other than the node's own.
void refusals_on_admitted(struct peer *p);
// Records and audits the refusal of the peer's subscription.
void refusals_on_subscription(struct peer *p, const struct error *reason);
// Records and audits the refusal of a peer that has passed the handshake but may not stay.
void refusals_on_identity(struct peer *p, const struct error *reason);
// Returns the recent refusal that explains why the node is not connected, or NULL if there is none.
const struct refused_peer *refusals_lookup(const struct server *s, const struct node_info *node);
// Sets the node's recent refusal, if any, as the only trouble of its status.
void refusals_add_to_status(const struct server *s, const struct node_info *node, struct node_status *status);
// Adds each host's recent refusal, if any, to the cause of the change that marks it as gone.
void refusals_add_to_marks(const struct server *s, struct change_list *changes);

extern const struct service refusals_hooks;
