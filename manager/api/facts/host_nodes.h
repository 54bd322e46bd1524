// What the status of a mux or a host says.
#pragma once

#include "common/model/objects/store.h"
#include "common/wire/message.h"

bool node_is_unreachable(const struct node_status *node);

// The number of versions by which the node is behind the cluster.
uint64_t node_find_lag(const struct store *state, const struct node_status *node);

// The sum of a counter over its labels; 0 if the node has none of this name.
uint64_t node_sum_counter(const struct node_status *node, const char *name);

// What a host says of a DIP. NULL: nothing, or the host is NULL.
const struct dip_status *node_lookup_dip(const struct node_status *host, const struct ip_addr *dip);
