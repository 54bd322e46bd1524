// Forwards packet captures.
#pragma once

#include "manager/io/service.h"

// Starts a packet capture at the requested nodes, or ends the peer's running capture.
void capture_service_on_request(struct peer *p, uint64_t request_id, const struct capture_request *request);
// Forwards a node's captured packets to the requester. It drops them if the requester's connection is too far behind.
void capture_service_on_reply(struct node *node, struct message *m);
