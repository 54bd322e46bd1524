// Collects the status of nodes for a client.
#pragma once

#include "manager/io/service.h"

// `interface`: that hosts are asked for, or "".
void nodes_query_begin(struct peer *p, uint64_t request_id, enum node_role role, const char *name,
                       const char *interface);
void nodes_query_on_status(struct node *node, uint64_t request_id, struct node_status *status); // may be moved out
uint32_t nodes_query_n_waiting(const struct server *s);

extern const struct service nodes_query_hooks;
