// Which mux holds a segment VIP, as the muxes report it.
#pragma once

#include "manager/clients/rpc/client.h"

#include <jansson.h>

#define SEGMENT_VIEW_TEXT_BYTES 320

// These take the result of vip_arrivals_ask, and speak of the VIP that it was asked for.
bool segment_view_applies(const struct node_list *muxes); // is it a segment VIP?
json_t *segment_view_holders(const struct node_list *muxes); // their names
const char *segment_view_format(const struct node_list *muxes, const struct ip_addr *vip,
                                char *buf); // "mux1 answers ARP for 10.0.0.80"

// It adds nothing for a mux without segment VIPs.
void segment_view_put_mux(json_t *document, const struct node_status *mux);

// Says why no mux announces a VIP, and what to do.
const char *segment_view_explain(const struct node_list *nodes, const struct ip_addr *vip, bool is_on_segment);
