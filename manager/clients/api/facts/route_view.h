// What the routers do with a VIP, as far as the muxes' statuses show it. Muxes come first in `nodes`. Pure.
#pragma once

#include "manager/clients/rpc/client.h"

#define ROUTE_VIEW_TEXT_BYTES 320
#define ROUTE_VIEW_UNDELIVERED \
	"the routers do not deliver it: the muxes announce it, but neither their pings nor clients' packets arrive"

// Returns true if the mux offers its routes to routers.
bool route_view_has_routes(const struct node_status *mux);

// Returns true if the mux offers this VIP's route to routers.
bool route_view_announces(const struct node_status *mux, const struct ip_addr *vip);

// Returns true if the VIP is announced, and every mux that announces it reports that the routers do not deliver it. All
// those muxes must agree, since clients' packets may reach just one of them.
bool route_view_is_undelivered(const struct node_list *nodes, const struct ip_addr *vip);

// Describes how an aggregate route keeps the VIP's traffic coming although the VIP is withdrawn or black-holed. Returns
// buf, or NULL if no aggregate does so.
const char *route_view_explain_cover(const struct node_list *nodes, const struct store *state,
                                     const struct vip_config *vip, char buf[ROUTE_VIEW_TEXT_BYTES]);

// Describes how an aggregate route would defeat the withdrawal that the VIP's document asks for. Returns buf, or NULL
// if no aggregate would.
const char *route_view_warn_of_cover(const struct node_list *nodes, const struct vip_config *vip,
                                     char buf[ROUTE_VIEW_TEXT_BYTES]);
