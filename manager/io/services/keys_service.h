// Rotates the cluster's keys.
#pragma once

#include "manager/io/service.h"

// Generates the cluster's first keys.
struct cluster_keys keys_service_make(bool has_node_keys);

extern const struct service keys_service_hooks;
