// Which servers are active and which stand by for VIPs with "serve": "holder", from the muxes' statuses. Pure.
#pragma once

#include <jansson.h>

#include "manager/clients/rpc/client.h"

// Returns the role that the mux reports for this VIP, or NULL if it has none.
const struct vip_role *role_view_lookup(const struct node_status *mux, const struct ip_addr *vip);

// Returns why the server cannot serve the VIP, such as "it has no healthy, undrained backend", or NULL if it can.
// Here and below, `state` may lack the healthy VIPs.
const char *role_view_blocker(const struct store *state, const char *server, const struct vip_role *role);

// Returns the servers that have a role for this VIP as a list of the shape VipServer, with active servers first.
json_t *role_view_servers(const struct node_list *nodes, const struct store *state, const struct ip_addr *vip);
// Returns a list of {vip, servers}, with one item for each VIP for which a mux reports a role.
json_t *role_view_all(const struct node_list *nodes, const struct store *state);

// Returns why the muxes do not keep a single active server for this VIP. Returns NULL if they do, or if no mux answers.
const char *role_view_explain(const struct node_list *muxes, const struct store *state, const struct vip_config *vip);

// Returns true if a mux announces a VIP with "serve": "holder" without having a role for that VIP.
bool role_view_has_unelected(const struct node_list *nodes);
