// Refused connections and subscriptions, for events and status.
#pragma once

#include "manager/core/health/refused_peers.h"
#include "manager/io/service.h"

void refusals_on_connection(const char *peer, const struct error *reason, void *user); // of a conn_listener_config
void refusals_on_admitted(struct peer *p);
void refusals_on_subscription(struct peer *p, const struct error *reason);
void refusals_on_identity(struct peer *p, const struct error *reason); // it has passed the handshake, and may not stay
// Why it is not connected; or NULL.
const struct refused_peer *refusals_lookup(const struct server *s, const struct node_info *node);
void refusals_add_to_status(const struct server *s, const struct node_info *node, struct node_status *status);
void refusals_add_to_marks(const struct server *s, struct change_list *changes); // of hosts that are gone

extern const struct service refusals_hooks;
