// The gaps of a VIP at all muxes together (common/model/objects/announce_gap.h). Muxes come first in `nodes`.
#pragma once

#include "common/model/objects/announce_gap.h"
#include "manager/clients/rpc/client.h"

#define GAP_VIEW_TEXT_BYTES 256

// As the muxes in service report them. Without such a mux there are none.
struct announce_gaps gap_view_reported(const struct node_list *nodes, const struct ip_addr *vip);

// For a VIP that the mux need not have. `site` has the settings and the pools. There are none if memory is short.
struct announce_gaps gap_view_predict(const struct node_status *mux, const struct store *site,
                                      const struct vip_config *vip);

// Gives the cause of the worst gap, and its repair. Returns buf or a constant.
const char *gap_view_explain(const struct node_list *nodes, const struct ip_addr *vip, struct announce_gaps gaps,
                             char buf[GAP_VIEW_TEXT_BYTES]);
