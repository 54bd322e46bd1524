// The manager's ends of the nodes' status links (common/io/rpc/status_links.h).
#pragma once

#include "manager/io/service.h"

extern const struct service node_links_hooks;

// Takes a node's offer of its status, or declines it. False: the message is no such offer.
bool node_links_on_offer(struct peer *p, const struct message *m);

struct peer *node_links_lookup(const struct server *s, enum node_role role, const char *name); // NULL: none
