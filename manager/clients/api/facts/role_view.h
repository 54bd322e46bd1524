// Which servers are active and which stand by for VIPs with "serve": "holder", from the muxes' statuses. Pure.
#pragma once

#include <jansson.h>

#include "manager/clients/rpc/client.h"

const struct vip_role *role_view_lookup(const struct node_status *mux, const struct ip_addr *vip); // NULL: it has none

const char *role_view_blocker(const struct vip_role *role); // "it has no healthy backend"; NULL: it can serve

json_t *role_view_servers(const struct node_list *nodes, const struct ip_addr *vip); // [VipServer]
json_t *role_view_all(const struct node_list *nodes); // [{vip, servers}]

// Why the muxes do not keep one active server for this VIP. NULL: they do, or none answers.
const char *role_view_explain(const struct node_list *muxes, const struct store *state, const struct vip_config *vip);

bool role_view_has_unelected(const struct node_list *nodes);
