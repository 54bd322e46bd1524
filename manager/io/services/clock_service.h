// Connects the clock watch, which runs before the server does, with the server's state and peers.
#pragma once

#include "manager/io/service.h"

// Passes the sender's clock to the clock watch, if the sender is a manager. Call it for each request for the cluster's
// description.
void clock_service_on_sender(struct peer *p, const struct cluster_reply *sender);

// Sends this manager's clocks, and nothing else, to a manager whose certificate is out of date.
void clock_service_send_time(struct peer *p, uint64_t request_id);

extern const struct service clock_service_hooks;
