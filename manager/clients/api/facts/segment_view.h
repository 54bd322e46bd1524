// Which mux holds a segment VIP, as the muxes report it.
#pragma once

#include "manager/clients/rpc/client.h"

#include <jansson.h>

#define SEGMENT_VIEW_TEXT_BYTES 320

// Returns true if the VIP is a segment VIP. `muxes` is the result of vip_arrivals_ask for that VIP.
bool segment_view_applies(const struct node_list *muxes);
// Returns the names of the muxes that hold the VIP. `muxes` is the result of vip_arrivals_ask for that VIP.
json_t *segment_view_holders(const struct node_list *muxes);
// Formats the VIP's holders as a phrase like "mux1 answers ARP for 10.0.0.80", and returns buf. `muxes` is the result
// of vip_arrivals_ask for that VIP.
const char *segment_view_format(const struct node_list *muxes, const struct ip_addr *vip, char *buf);

// Adds the field "segment" to a mux's document, unless the mux has no segment VIPs.
void segment_view_put_mux(json_t *document, const struct node_status *mux);

// Returns a sentence that says why no mux announces a VIP, and what to do.
const char *segment_view_explain(const struct node_list *nodes, const struct ip_addr *vip, bool is_on_segment);
