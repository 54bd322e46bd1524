// Collects the status of nodes for a client.
#pragma once

#include "manager/io/service.h"

// Starts to collect the status of nodes for a client's request. It moves out the data that the request owns.
void nodes_query_begin(struct peer *p, struct message *request);
// Hands a node's status to the query that waits for it, if there is one. It may move out the contents of *status.
void nodes_query_on_status(struct peer *p, uint64_t request_id, struct node_status *status);
uint32_t nodes_query_n_waiting(const struct server *s);

extern const struct service nodes_query_hooks;
