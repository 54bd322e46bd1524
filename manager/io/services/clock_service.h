// Connects the clock watch, which runs before the server does, with the server's state and peers.
#pragma once

#include "manager/io/service.h"

// With each request for the cluster's description.
void clock_service_on_sender(struct peer *p, const struct cluster_reply *sender);

// Answers a manager whose certificate is out of date. It learns the time, and nothing else.
void clock_service_send_time(struct peer *p, uint64_t request_id);

extern const struct service clock_service_hooks;
