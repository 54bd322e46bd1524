// What a manager says of itself: its role, the members that it knows, and its counters.
#pragma once

#include "manager/io/service.h"

// Fills *c, which must be all 0, with this manager's description as the peer may see it, without a digest.
void replies_describe_cluster(const struct peer *p, struct cluster_reply *c);
// Sends the peer this manager's description, with the state's digest if the peer wants it and may see the whole state.
void replies_send_cluster(struct peer *p, uint64_t request_id, bool wants_digest);
