// Removes from an answer what the client may not see.
#pragma once

#include "manager/core/distribution/sight.h"
#include "manager/io/service.h"

struct sight peer_sight(const struct peer *p);
bool reply_filters_status(const struct sight *sight, struct node_status *status); // false: leave the node out
void reply_filters_leases(const struct sight *sight, struct leases_reply *reply);
void reply_filters_cluster(const struct sight *sight, struct cluster_reply *reply);
