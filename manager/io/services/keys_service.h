// Rotates the cluster's keys.
#pragma once

#include "manager/io/service.h"

struct cluster_keys keys_service_make(bool has_node_keys); // the first ones

extern const struct service keys_service_hooks;
