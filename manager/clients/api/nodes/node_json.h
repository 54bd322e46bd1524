// The shapes Mux and Host, made from the managers' answers.
#pragma once

#include "common/model/objects/store.h"
#include "manager/clients/documents/json_values.h"

enum node_counters { NODE_COUNTERS_NONE, NODE_COUNTERS_OWN, NODE_COUNTERS_ALL };

json_t *node_json_make(const struct store *state, const struct node_status *node, enum node_counters counters);

// Returns the stored object of this mux or host, or NULL if the reader cannot see it.
const struct node_info *node_lookup_info(const struct store *state, const struct node_status *node);
const struct store_mark *node_lookup_mux_drain(const struct store *state, const char *mux);
