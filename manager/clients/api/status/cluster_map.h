// The overview's map of routers, muxes and hosts. A node's health is that of its worst finding. Pure.
#pragma once

#include <jansson.h>

#include "manager/clients/api/status/findings.h"

#define MAP_ROUTERS_MAX 16
#define MAP_HOSTS_MAX 24
#define MAP_FAULTY_HOSTS_MAX 12 // that are named when there are more hosts than MAP_HOSTS_MAX

// Returns the map of routers, muxes and hosts as JSON. `hosts` has every host with its traffic. If `hosts` is empty,
// the map groups the hosts of `facts` instead.
json_t *cluster_map_make(const struct status_facts *facts, const struct findings *findings,
                         const struct node_list *hosts);
