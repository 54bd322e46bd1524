// Looks for managers of this site outside this manager's cluster, and yields to them or reports them
// (docs/internals/histories.md). A manager that was removed in the usual way finds that out here, too.
#pragma once

#include "manager/io/service.h"

// Evaluates the description that another manager has given of itself in its request.
void rival_service_on_sender(struct peer *p, const struct cluster_reply *sender);
// Handles an operator's request to keep this history, to yield to another one, or to forget a rival.
void rival_service_on_repair(struct peer *p, struct message *m);

// Returns true if the replica may exchange Raft's messages with this manager. It is a callback of the replica. A lone
// voter speaks Raft only with managers whose logs it has just compared with its own.
bool rival_service_may_link(uint64_t id, void *server);

// Sets the reply's lineage, log, `is_yielding` and rivals.
void rival_service_describe(const struct server *s, struct cluster_reply *reply);

extern const struct service rival_service_hooks;
