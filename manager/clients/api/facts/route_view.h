// What the routers do with a VIP, as far as the muxes' statuses show it. Muxes come first in `nodes`. Pure.
#pragma once

#include "manager/clients/rpc/client.h"

#define ROUTE_VIEW_TEXT_BYTES 320
#define ROUTE_VIEW_UNDELIVERED \
	"the routers do not deliver it: the muxes announce it, but neither their pings nor clients' packets arrive"

// Does the mux offer its routes to routers?
bool route_view_has_routes(const struct node_status *mux);

// Likewise for this VIP's route.
bool route_view_announces(const struct node_status *mux, const struct ip_addr *vip);

// True only if all such muxes say so, since clients' packets may reach just one of them.
bool route_view_is_undelivered(const struct node_list *nodes, const struct ip_addr *vip);

// Says how an aggregate keeps the VIP's traffic coming although it is withdrawn or black-holed. NULL: none does.
const char *route_view_explain_cover(const struct node_list *nodes, const struct store *state,
                                     const struct vip_config *vip, char buf[ROUTE_VIEW_TEXT_BYTES]);

// Says how an aggregate would defeat the withdrawal that the VIP's document asks for. NULL: none would.
const char *route_view_warn_of_cover(const struct node_list *nodes, const struct vip_config *vip,
                                     char buf[ROUTE_VIEW_TEXT_BYTES]);
