// The gaps of a VIP at all muxes together (common/model/objects/announce_gap.h). Muxes come first in `nodes`.
#pragma once

#include "common/model/objects/announce_gap.h"
#include "manager/clients/rpc/client.h"

#define GAP_VIEW_TEXT_BYTES 256

// Returns the VIP's gaps, merged from the reports of all muxes in service. There are no gaps if no mux is in service.
struct announce_gaps gap_view_reported(const struct node_list *nodes, const struct ip_addr *vip);

// Predicts the gaps that a VIP would have at this mux, which need not know the VIP yet. `site` must contain the
// settings and the pools. Returns no gaps if out of memory.
struct announce_gaps gap_view_predict(const struct node_status *mux, const struct store *site,
                                      const struct vip_config *vip);

// Describes the cause of the worst gap, and its repair. Returns buf or a constant string.
const char *gap_view_explain(const struct node_list *nodes, const struct store *site, const struct ip_addr *vip,
                             struct announce_gaps gaps, char buf[GAP_VIEW_TEXT_BYTES]);
#define GAP_VIEW_EXPLAIN_TEXT(nodes, site, vip, gaps) \
	gap_view_explain(nodes, site, vip, gaps, (char[GAP_VIEW_TEXT_BYTES]){})

// Returns only the repair of gap_view_explain, or NULL if the choice between the segment and BGP is open. It may
// use buf.
const char *gap_view_advise(const struct node_list *nodes, const struct store *site, const struct ip_addr *vip,
                            struct announce_gaps gaps, char buf[GAP_VIEW_TEXT_BYTES]);
