// Passes an operator's request to move a VIP on to its active mux, and makes events of the moves that muxes report.
// A request is not stored, so it cannot act again later.
#pragma once

#include "manager/io/service.h"

// Forwards an operator's request to move a VIP to its active mux, and answers the operator.
void vip_moves_on_request(struct peer *p, struct message *m);

extern const struct service vip_moves_hooks;
