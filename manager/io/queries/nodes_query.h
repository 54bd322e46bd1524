// Collects the status of nodes for a client.
#pragma once

#include "manager/io/service.h"

void nodes_query_begin(struct peer *p, struct message *request); // what the request owns is moved out
void nodes_query_on_status(struct peer *p, uint64_t request_id, struct node_status *status); // may be moved out
uint32_t nodes_query_n_waiting(const struct server *s);

extern const struct service nodes_query_hooks;
