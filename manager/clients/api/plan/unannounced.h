// Warns of VIPs that no mux could announce, when a change creates them or changes how they are announced. It also
// warns when a change takes ports of an address that a server already has (common/model/routes/overlap.h).
//
// Only the muxes know their subnets, their machines' addresses and whether they have BGP. It is only advice: without
// their answers there is no warning.
#pragma once

#include <jansson.h>

#include "manager/clients/rpc/client.h"
#include "manager/clients/documents/settings_json.h"

// For a plan (plan.h): lists of sentences, by the address of their VIP. May be NULL.
json_t *unannounced_find_for_plan(struct client *c, const struct store *before, const struct change_list *changes);

// Adds to a list of plan_warnings. An ordinary VIP of a BGP site does not make it wait for the muxes. It ends the client's last query.
void unannounced_warn(struct client *c, const struct store *before, const struct change_list *changes,
                      json_t *warnings);

// For commands that replace all settings. A site whose muxes have no BGP stays on the segment: if *after omits
// vips.announce, it gets the site's values of the omitted settings. ERR_CONFLICT: *after asks for BGP there.
NODISCARD int unannounced_complete_settings(struct client *c, const struct cluster_settings *before,
                                            struct settings_omissions omitted, struct cluster_settings *after,
                                            struct error *err);
