// Removes from an answer what the client may not see.
#pragma once

#include "manager/core/distribution/visibility.h"
#include "manager/io/service.h"

// Returns the peer's visibility of the readable state.
struct sight peer_sight(const struct peer *p);
// Removes the details that the reader may not see from a node's status.
// Returns false if the whole node must be left out.
bool reply_filters_status(const struct sight *sight, struct node_status *status);
// Removes the leases and SNAT pools that the reader may not see.
void reply_filters_leases(const struct sight *sight, struct leases_reply *reply);
// Removes the counters and details of the managers that the reader may not see.
void reply_filters_cluster(const struct sight *sight, struct cluster_reply *reply);
