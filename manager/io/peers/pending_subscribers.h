// Subscriptions that wait while no leader is known.
#pragma once

#include "manager/io/service.h"

// Holds a peer's subscription, which has arrived while this manager does not lead.
void pending_subscribers_add(struct peer *p, const struct message *m);
// Removes the peer from the pending subscribers, if it is one.
void pending_subscribers_forget_peer(struct peer *p);
// Handles the pending subscriptions that need not wait any longer. Call it once in each loop iteration.
// Returns false if some must wait for the next iteration.
bool seekers_step(struct server *s);

extern const struct service pending_subscribers_hooks;
