// The next batch of the nodes that a request means and its reader may see, each with what the leader knows of it.
//
// A batch is bounded by the work that it makes for the leader: up to 100 hosts that are asked, or 4,000 that have reported.
//
// A request's `state` is a node's state, a host's drain, or "troubled": it does not answer, is gone, or reports a
// trouble. Hosts are evaluated by their reports first, so that only those are asked that may pass.
#pragma once

#include "manager/core/distribution/visibility.h"
#include "manager/io/service.h"

struct nodes_batch {
	uint32_t n;
	uint32_t capacity;
	struct node_status *items; // those without is_report count as unreachable until they answer
	struct node_name next; // right behind the last node that the reader may see
	bool is_last;
};

// Sorts request->only, and narrows a tenant's request for all nodes to the muxes and the tenant's hosts. The request
// owns the list. Returns ERR_NO_MEMORY if out of memory.
NODISCARD int nodes_batch_prepare(const struct sight *sight, struct nodes_request *request);

// Fills *b with the request's next batch of nodes, and advances request->from.
// Returns ERR_NO_MEMORY if out of memory. The caller must call nodes_batch_fini either way.
NODISCARD int nodes_batch_init(struct nodes_batch *b, struct server *s, const struct sight *sight,
                               struct nodes_request *request);
void nodes_batch_fini(struct nodes_batch *b);

// Returns true if the node is in the state that the request names. `status` is the node's report or its answer, or says
// that there is neither.
bool nodes_batch_has_state(const struct sight *sight, const struct nodes_request *request, enum node_role role,
                           const char *name, const struct node_status *status);

// Moves the status that a node has sent into its item of the batch.
void nodes_batch_take(struct node_status *item, const struct node *node, struct node_status *status);
