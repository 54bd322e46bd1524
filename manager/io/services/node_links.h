// The manager's ends of the nodes' status links (common/io/rpc/status_links.h).
#pragma once

#include "manager/io/service.h"

extern const struct service node_links_hooks;

// Accepts or declines a node's offer of a status link. Returns false if the message is not such an offer.
bool node_links_on_offer(struct peer *p, const struct message *m);

// Returns the peer of this node's status link, or NULL if it has none.
struct peer *node_links_lookup(const struct server *s, enum node_role role, const char *name);
