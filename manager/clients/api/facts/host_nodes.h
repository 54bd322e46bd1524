// What the status of a mux or a host says.
#pragma once

#include <jansson.h>

#include "common/model/objects/store.h"
#include "manager/clients/rpc/client.h"

#define NODES_OWNERSHIP_IS_OPEN \
	"prefixes and tenants of hosts have no effect until `anantactl settings set security.ownership=enforced`"

bool node_is_unreachable(const struct node_status *node);

// Returns the mux of a server that is cut off from its network, if only that server's nodes answer. The silence of the
// others then says nothing about them. Returns NULL otherwise.
const struct node_status *node_find_isolated(const struct node_list *nodes);

// Returns the word for a host's drain, or NULL if the host is in service. A drained host is "draining" while its status
// shows connections, which a brief status never does. `host` may be NULL.
const char *host_drain_state(uint32_t drain, const struct node_status *host);

// The state under which a host is counted. An agent calls itself ready even if its host is drained, or no mux reaches it.
const char *host_count_state(const struct store *state, const struct node_status *host);

// The number of versions by which the node is behind the cluster.
uint64_t node_find_lag(const struct store *state, const struct node_status *node);

// The sum of a counter over its labels; 0 if the node has none of this name.
uint64_t node_sum_counter(const struct node_status *node, const char *name);

// What a host says of a DIP. NULL: nothing, or the host is NULL.
const struct dip_status *node_lookup_dip(const struct node_status *host, const struct ip_addr *dip);

// The shape of "sampled_ms": the node's clock when it read its counters, or null.
json_t *node_make_sampled(const struct node_status *node);

// Why a VM cannot move to a host that was asked for its interface; NULL: it can. `version` is that of the preparation. `host` may be NULL.
const char *node_find_move_obstacle(const struct node_status *host, uint64_t version);
