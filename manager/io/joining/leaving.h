// Lets a shared mux or host drain and remove itself, for `anantactl reset` on a machine that has no operator's certificate.
// The leader writes the change itself, so the node chooses nothing but the moment. The audit record names "reset/NAME".
#pragma once

#include "manager/io/service.h"

// Handles a node's request to leave, by proposing the change that drains or removes that node.
void leaving_on_request(struct peer *p, struct message *m);
