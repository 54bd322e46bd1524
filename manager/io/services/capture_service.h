// Relays packet captures.
#pragma once

#include "manager/io/service.h"

void capture_service_on_request(struct peer *p, uint64_t request_id, const struct capture_request *request);
void capture_service_on_reply(struct node *node, struct message *m); // of a node

extern const struct service capture_service_hooks;
