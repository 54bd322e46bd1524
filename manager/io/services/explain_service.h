// Relays questions about packets to nodes.
#pragma once

#include "manager/io/service.h"

void explain_service_on_request(struct peer *p, uint64_t request_id, const struct explain_query *query);
void explain_service_on_reply(struct node *node, const struct message *reply); // an EXPLAIN_REPLY, or an ERROR
uint32_t explain_service_n_waiting(const struct server *s);

extern const struct service explain_service_hooks;
