// Fits the chart's fields of a mux, which are the same in all pods, to one node.
#pragma once

#include <jansson.h>

#include "common/base/error.h"

// Removes the peers whose nodeSelectors miss the node, and "bgp" if none is left. It moves a guest's BIRD off port 179.
// `node` is the content of POD_NODE_FILE, or NULL. Returns ERR_NOT_FOUND if it is NULL but the fields need it. Other
// errors are ERR_INVALID and ERR_NO_MEMORY.
NODISCARD int kube_fields_adapt_to_node(json_t *fields, const json_t *node, struct error *err);
