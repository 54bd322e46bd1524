// What a manager says of itself: its role, the members that it knows, and its counters.
#pragma once

#include "manager/io/service.h"

void replies_describe_cluster(const struct peer *p, struct cluster_reply *c); // without a digest; *c is all 0 before
void replies_send_cluster(struct peer *p, uint64_t request_id, bool wants_digest);
