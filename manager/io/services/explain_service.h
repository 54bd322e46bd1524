// Forwards queries about packets to nodes.
#pragma once

#include "manager/io/service.h"

// Checks a client's `explain` query, and forwards it to the node that it names, or else to any node of its role.
void explain_service_on_request(struct peer *p, uint64_t request_id, const struct explain_query *query);
// Forwards a node's EXPLAIN_REPLY or ERROR to the requester, without the details that the requester may not see.
void explain_service_on_reply(struct node *node, const struct message *reply);
uint32_t explain_service_n_waiting(const struct server *s);

extern const struct service explain_service_hooks;
